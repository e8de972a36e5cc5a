package member

import (
	"fmt"

	"github.com/meshnode/meshnode/protocol"
)

// NamesStage reports whether a message calls a stage by its name. That helps only a user who has written several. The
// one stage of a script or a call, and those that assemble a result, are the scheduler's own business.
func NamesStage(m *protocol.Manifest, stage int) bool {
	hasSeveral := len(m.Stages) > 1 && m.Stages[1].Kind != protocol.ConcatStage // concat stages come last
	return hasSeveral && m.Stages[stage].Kind != protocol.ConcatStage
}

// StageSubject returns what a message calls a stage: `stage "sort"`, or else "the job".
func StageSubject(m *protocol.Manifest, stage int) string {
	if !NamesStage(m, stage) {
		return "the job"
	}
	return fmt.Sprintf("stage %q", m.Stages[stage].Name)
}

// TaskSubject returns what a message calls a task, such as "task 0/3" or `task 1/3 of stage "sort"`.
func TaskSubject(m *protocol.Manifest, k protocol.Key) string {
	switch {
	case m.Stages[k.Stage].Kind == protocol.ConcatStage:
		return fmt.Sprintf("task %s, which assembles the result,", k)
	case NamesStage(m, k.Stage):
		return fmt.Sprintf("task %s of %s", k, StageSubject(m, k.Stage))
	}
	return "task " + k.String()
}
