package recap

import (
	"context"
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

func TestOnlyStartedRunsAreLost(t *testing.T) {
	event := func(kind protocol.EventKind, node peer.ID) api.StoryEvent {
		return api.StoryEvent{Kind: kind, Peer: node, Tasks: []string{"0/0"}, Text: "offline"}
	}
	const started, lost = protocol.EventStarted, protocol.EventLost
	got := LostRuns([]api.StoryEvent{
		event(lost, "queued"),
		event(started, "gave way"), event(protocol.EventPreempted, "gave way"), event(lost, "gave way"),
		event(started, "dead"), event(lost, "dead"), event(lost, "dead"), // from two coordinators
		event(started, "well"), event(protocol.EventDone, "well"),
	})
	if want := []LostRun{{Node: "dead", Why: "offline"}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// logs is a LogSource whose last entry is that of a running task.
type logs []api.LogEntry

func (l logs) Logs(_ context.Context, _ protocol.CID, each func(api.LogEntry) error) error {
	for _, e := range l[:len(l)-1] {
		if err := each(e); err != nil {
			return err
		}
	}
	return nil
}

func (l logs) RunningLogs(_ context.Context, _ protocol.CID, each func(api.LogEntry) error) error {
	return each(l[len(l)-1])
}

func TestReadAttempts(t *testing.T) {
	note := func(attempt string) string {
		return "meshnode: the command failed; starting attempt " + attempt + " of 5\n"
	}
	st := api.JobStatus{Running: 1, Policy: protocol.Policy{Tries: 5}}
	few := logs{{Task: "0/0", Log: note("2")}, {Task: "0/0", Log: note("3")}, {Task: "0/1", Log: "fine\n"}, {Task: "0/2", Log: note("2") + note("4")}}
	if got, want := ReadAttempts(t.Context(), few, st), (Attempts{Tasks: 2, Most: 4}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got := ReadAttempts(t.Context(), make(logs, maxLogs+2), st); !got.IsCut {
		t.Errorf("of too many logs: got %+v", got)
	}
}
