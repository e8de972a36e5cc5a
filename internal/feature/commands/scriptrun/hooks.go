package scriptrun

import (
	"context"

	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/workspace"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/storage"
)

// scriptHooks is the life of one attempt of a script. The hooks run in this order, then the script runs, and
// then their cleanups run in reverse order. The reasons for the order are:
//
//   - replicaHook is first, because it replaces the stores that later hooks use.
//   - savedDirHook precedes checkpointHook, which fills its directory. The directory is thus removed last.
//   - checkpointHook precedes reportHook and watchHook, which use its saver. The saver is thus closed only
//     after the watch has stopped.
//   - leftoversHook follows the hooks that can fail, so that a script that never starts prepares no leftovers.
//   - graceHook follows watchHook, which makes the command a script.
//   - rankHook is last, because the ranks take over the run as the other hooks have completed it.
var scriptHooks = []scriptHook{
	replicaHook,
	savedDirHook,
	checkpointHook,
	reportHook,
	leftoversHook,
	watchHook,
	graceHook,
	rankHook,
}

// A scriptHook prepares one concern of a script's run, and does nothing if that concern does not apply.
//
// Its cleanup may be nil. Otherwise it runs exactly once, even if the hook itself has returned an error. After an
// error, neither the later hooks nor the script run.
type scriptHook func(ctx context.Context, s *scriptRun) (cleanup func(), err error)

// scriptRun is one attempt of a script, as the hooks have prepared it so far. One goroutine uses it.
type scriptRun struct {
	work        task.Work
	scratch     string         // the runner's directory for temporary files
	blocks      storage.Getter // of this node
	note        func(string)   // adds a line to the task's log and to its live streams
	checkpoints task.Checkpoints
	leftovers   Leftovers // nil if none are kept
	rank        Rank      // nil unless the script has ranks
	isPart      bool      // of a task on another node; see WithRank
	graces      *gracePeriods

	// After the last hook, start is called with run. Hooks may change both.
	run   subprocess.Run // its program is a command
	start subprocess.Runner

	savedDir string            // set by savedDirHook
	saved    *workspace.Source // the content of savedDir
	saver    task.Checkpointer // set by checkpointHook
}

// execute runs the hooks, the script, and the hooks' cleanups. It leaves cancellation to the hooks and the
// script, because a canceled script still saves its checkpoint and may still write its report.
func (s *scriptRun) execute(ctx context.Context, hooks []scriptHook) (subprocess.Report, error) {
	for _, hook := range hooks {
		cleanup, err := hook(ctx, s)
		if cleanup != nil {
			defer cleanup()
		}
		if err != nil {
			return subprocess.Report{}, err
		}
	}
	return s.start(ctx, s.run)
}
