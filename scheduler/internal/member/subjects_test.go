package member

import (
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestMessagesNameOnlyTheUsersStages(t *testing.T) {
	concat := protocol.Stage{Name: "concat", Kind: protocol.ConcatStage}
	script := &protocol.Manifest{Stages: []protocol.Stage{{Name: "script"}, concat, concat}}
	graph := &protocol.Manifest{Stages: []protocol.Stage{{Name: "read"}, {Name: "sort"}, concat}}
	for _, c := range []struct {
		m           *protocol.Manifest
		index       int
		stage, task string
	}{
		{script, 0, "the job", "task 0/0"},
		{script, 1, "the job", "task 1/0, which assembles the result,"},
		{graph, 1, `stage "sort"`, `task 1/0 of stage "sort"`},
		{graph, 2, "the job", "task 2/0, which assembles the result,"},
	} {
		stage, task := StageSubject(c.m, c.index), TaskSubject(c.m, protocol.Key{Stage: c.index})
		if stage != c.stage || task != c.task {
			t.Errorf("got %q and %q, want %q and %q", stage, task, c.stage, c.task)
		}
	}
}
