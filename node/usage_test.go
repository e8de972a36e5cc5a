package node

import (
	"math"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func startEphemeral(t *testing.T, inviter *Node) *Node {
	t.Helper()
	token, err := inviter.Invite(InviteOptions{Ephemeral: true})
	must(t, err)
	return startNode(t, nil, Config{Join: token})
}

// work records that a node has used a slot for some time before today.
func work(n *Node, d time.Duration) {
	end := time.Now().Truncate(24 * time.Hour) // a short time is thus on one page
	n.core.Meter.Meter.Add(n.ID(), 1, 0, end.Add(-d), end)
}

// awaitUsage waits until a report has some hours of a worker that is gone, and returns why it calls them incomplete.
func awaitUsage(t *testing.T, asker, worker *Node, want time.Duration) (why string) {
	t.Helper()
	must(t, worker.Close())
	waitFor(t, "the report has the hours", func() bool {
		report, err := asker.People().Usage(t.Context(), time.Now().AddDate(0, 0, -7))
		must(t, err)
		var got float64
		for _, row := range report.Rows {
			if row.Node == worker.ID() {
				got += row.CPUHours
			}
		}
		why = ""
		for _, missing := range report.Missing {
			why += missing.Reason
		}
		return math.Abs(got-want.Hours()) < 1e-6
	})
	return why
}

func TestUsageOutlastsDrainedNodes(t *testing.T) {
	t.Parallel()
	first := startNode(t, nil, Config{})
	rented := startEphemeral(t, first)
	waitFor(t, "the worker knows the server", func() bool { return len(rented.core.Cluster.Storing()) == 1 })
	work(rented, 50*time.Hour)
	_, err := rented.Drain(t.Context(), DrainOptions{}, nil)
	must(t, err)
	if why := awaitUsage(t, first, rented, 50*time.Hour); why != "" {
		t.Errorf("after a drain, work is missing: %s", why)
	}

	second := startNode(t, first, Config{})
	waitFor(t, "the servers know each other", func() bool { return len(first.core.Cluster.Storing()) == 2 })
	work(first, 2*time.Hour)
	_, err = first.Drain(t.Context(), DrainOptions{}, nil)
	must(t, err)
	if why := awaitUsage(t, second, first, 2*time.Hour) + awaitUsage(t, second, rented, 50*time.Hour); why != "" {
		t.Errorf("after the drain of the node with the copy, work is missing: %s", why)
	}
}

func TestUsageOutlastsVanishedNodes(t *testing.T) {
	t.Parallel()
	server := startNode(t, nil, Config{})
	rented, returned := startEphemeral(t, server), startNode(t, server, Config{})
	waitFor(t, "the servers know each other", func() bool { return len(returned.core.Cluster.Storing()) == 2 })
	_, err := returned.Drain(t.Context(), DrainOptions{Stay: true}, nil)
	must(t, err)
	must(t, returned.Undrain(t.Context()))

	work(rented, time.Minute)
	work(returned, time.Minute)
	for _, n := range []*Node{rented, returned} {
		waitFor(t, "the server has a copy", func() bool {
			pages, _ := filepath.Glob(filepath.Join(server.Status().Dir, "usage", "copies", n.ID().String(), "????-??-??"))
			return len(pages) > 0
		})
	}
	awaitUsage(t, server, rented, time.Minute)
	if why := awaitUsage(t, server, returned, time.Minute); strings.Count(why, "only its work after") != 2 {
		t.Errorf("the report does not say until when it has both nodes' work: %q", why)
	}
}
