package scriptrun

import (
	"context"
	"io"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
)

// reportHook starts a script's report with the standard output of its earlier runs. The rest of the report also
// feeds the live output and later checkpoints. Only a command.Batch writes a report.
func reportHook(_ context.Context, s *scriptRun) (cleanup func(), err error) {
	if _, isBatch := s.run.Program.(command.Batch); !isBatch {
		return nil, nil
	}

	report := s.run.Out
	earlier := s.saver.Restored()
	if s.work.LiveOutput != nil {
		live := shellcmd.NewReportWriter(s.work.LiveOutput)
		report = io.MultiWriter(report, live.LiveCopy())
		if earlier.Size() > 0 {
			_ = live.Restored(earlier.Size()) // never fails
		}
	}

	// The earlier output bypasses the saver, which already has it.
	if _, err := io.Copy(shellcmd.NewReportWriter(report).Stdout(), earlier); err != nil {
		return nil, err
	}
	s.run.Out = io.MultiWriter(shellcmd.StdoutCopy(s.saver), report)
	return nil, nil
}
