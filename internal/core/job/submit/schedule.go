package submit

import (
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// applySchedule turns the only script of a repeating job into one task for each run. They share its
// split, so the job's inputs do not grow with their number.
func applySchedule(m *protocol.Manifest) (err error) {
	if !m.Schedule.Repeats() {
		return nil
	}
	script, runs := m.Stages[0], len(m.Schedule.Starts())
	if scheduler.DataStage(m) != 0 || script.Tasks != 1 || runs == 0 {
		return fmt.Errorf("%w: a schedule needs start times and exactly one script, which must not be an array", api.ErrInput)
	}
	script.Tasks = runs
	m.Policy.AtOnce = 1
	m.Policy.NoBackups = true
	m.Stages, err = scheduler.Lay([]protocol.Stage{script})
	return err
}
