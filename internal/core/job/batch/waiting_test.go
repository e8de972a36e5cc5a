package batch

import (
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestLongArrayIsNotSearchedWhole(t *testing.T) {
	var tasks []int
	for task := range 10 * maxUnrecorded {
		tasks = append(tasks, task)
	}
	const preempted = 5 * maxUnrecorded
	got := mayHaveRun(tasks, []protocol.TaskRun{{Task: protocol.Key{Index: preempted}}})
	if len(got) != maxUnrecorded+1 || got[0] != 0 || got[maxUnrecorded] != preempted {
		t.Errorf("searches the tasks %v", got)
	}
}
