package scriptrun

import (
	"context"

	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/handover"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
)

// Leftovers keeps the files that scripts do not return; see package leftover.
type Leftovers interface {
	// Prepare returns where a run may write them. The caller must call done after the run.
	Prepare(w task.Work) (to command.Leftovers, done func())
}

// leftoversHook tells a command.Batch where to keep the files that it does not return. Any other program returns
// its files itself.
func leftoversHook(ctx context.Context, s *scriptRun) (cleanup func(), err error) {
	batch, isBatch := s.run.Program.(command.Batch)
	if !isBatch || s.leftovers == nil {
		return nil, nil
	}

	var done func()
	batch.Leftovers, done = s.leftovers.Prepare(s.work)
	s.run.Program = batch
	return func() {
		if !handover.IsKept(ctx) { // otherwise the child may still be writing them
			done()
		}
	}, nil
}
