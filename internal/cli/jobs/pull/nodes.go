package pull

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// A member that has just started gets reportWait to say what it offers.
	reportWait = 3 * time.Second
	reportPoll = 100 * time.Millisecond
	// maxNamedNodes bounds the nodes that a refusal names.
	maxNamedNodes = 5
)

// Architectures returns those of the members that can run images and have the names and labels of a requirement.
// It fails with the remedy if no member suits. Offline members count, because a job may wait for them.
func Architectures(ctx context.Context, c *localapi.Client, need protocol.Require) ([]string, error) {
	q := api.CandidateQuery{Require: protocol.Require{Nodes: need.Nodes, Labels: append(slices.Clip(need.Labels), protocol.LabelImages)}}
	for deadline := time.Now().Add(reportWait); ; {
		answer, err := c.Candidates(ctx, q)
		if err != nil {
			return nil, err
		}
		if archs := architectures(answer.Members); len(archs) > 0 {
			return archs, nil
		}
		if !slices.ContainsFunc(answer.Members, isStarting) || time.Now().After(deadline) {
			return nil, refusal(answer.Members)
		}
		if !lifetime.Sleep(ctx, reportPoll) {
			return nil, context.Cause(ctx)
		}
	}
}

func isStarting(m api.PeerCandidate) bool {
	return m.Peer.Live() && m.Obstacle == protocol.ObstacleUnknown
}

// architectures is sorted, so that the same mesh gives the same description of an image.
func architectures(members []api.PeerCandidate) (archs []string) {
	for _, m := range members {
		if !m.Obstacle.Passes() {
			continue
		}
		for _, label := range m.Peer.Platform {
			if arch, ok := strings.CutPrefix(label, "arch="); ok {
				archs = append(archs, arch)
			}
		}
	}
	slices.Sort(archs)
	return slices.Compact(archs)
}

// refusal gives each reason that members cannot run a job with an image once, after their names.
func refusal(members []api.PeerCandidate) error {
	byReason := map[string][]string{}
	for _, m := range members {
		byReason[m.Reason] = append(byReason[m.Reason], m.Peer.Name)
	}
	var parts []string
	for _, why := range slices.Sorted(maps.Keys(byReason)) {
		parts = append(parts, quantity.JoinUpTo(byReason[why], ", ", maxNamedNodes)+": "+why)
	}
	err := errors.New("no node can run this job in an image: " + termtext.Printable(strings.Join(parts, "; ")))
	return cause.WithHint(err, "images need a node on Linux with --sandbox or --allow-exec; see the nodes with: meshnode peer ls")
}
