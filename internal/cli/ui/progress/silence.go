package progress

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
)

// minSilence is how long a node must be listed as silent before a waiter is told. A busy node misses a few
// heartbeats.
const minSilence = 1500 * time.Millisecond

// listEvery limits how often a job's runs are listed, which costs far more than its status.
const listEvery = 1500 * time.Millisecond

// Silences tells a waiter when a node that runs its job falls silent, and how that has ended. It is not safe for
// concurrent use.
type Silences struct {
	Names render.Names
	// Runs lists the job's runs. It is called only when a node is no longer listed as silent, which does not yet
	// mean that the node is back.
	Runs func() ([]api.JobRun, error)

	nodes   map[peer.ID]*silence
	running int // the job's tasks, in its last status
}

// silence is the absence of one node.
type silence struct {
	seen  time.Time
	tasks []string
	noted bool
	asked time.Time // when the runs were last listed to learn how it has ended
}

// Observe returns the lines that describe what has changed since the job's last status.
func (s *Silences) Observe(now time.Time, st api.JobStatus) (lines []string) {
	if s.nodes == nil {
		s.nodes = map[peer.ID]*silence{}
	}

	hasChanged := st.Running != s.running
	s.running = st.Running

	listed := map[peer.ID]bool{}
	for _, runs := range render.SilentByNode(st) {
		id := runs[0].Worker
		listed[id] = true
		if s.nodes[id] == nil {
			s.nodes[id] = &silence{seen: now}
		}
		node := s.nodes[id]
		node.tasks = render.Map(runs, func(r api.JobRun) string { return r.Task })
		if !node.noted && now.Sub(node.seen) >= minSilence {
			node.noted = true
			lines = append(lines, render.Silence(st, runs, s.Names))
		}
	}

	for _, id := range slices.Sorted(maps.Keys(s.nodes)) {
		switch {
		case listed[id]:
		case !s.nodes[id].noted:
			delete(s.nodes, id)
		case hasChanged || now.Sub(s.nodes[id].asked) >= listEvery:
			s.nodes[id].asked = now
			if line := s.describeEnd(id); line != "" {
				lines = append(lines, line)
				delete(s.nodes, id)
			}
		}
	}
	return lines
}

// describeEnd says how the silence of a node has ended. It returns "" if that is not known yet.
func (s *Silences) describeEnd(id peer.ID) string {
	runs, err := s.Runs()
	if err != nil {
		return ""
	}

	var own, silent, replaced bool
	for _, run := range runs {
		switch {
		case !slices.Contains(s.nodes[id].tasks, run.Task):
		case run.Worker != id:
			replaced = replaced || run.State == api.RunRunning || run.Counts
		case run.State == api.RunSilent:
			silent = true
		default:
			own = own || run.State == api.RunRunning || run.Counts
		}
	}
	switch name := s.Names.Short(id); {
	case own && !silent:
		return fmt.Sprintf("node %s is back", name)
	case replaced && !own: // a standby may still list the old run as silent
		return fmt.Sprintf("another node has taken over the work of node %s", name)
	}
	return ""
}
