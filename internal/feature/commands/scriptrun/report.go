package scriptrun

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// reportHook starts a script's report with the standard output of its earlier runs. The rest of the report also
// feeds the live output and later checkpoints. Only a command.Batch writes a report.
func reportHook(ctx context.Context, s *scriptRun) (cleanup func(), err error) {
	if _, isBatch := s.run.Program.(command.Batch); !isBatch || s.isPart {
		return nil, nil
	}

	if earlier := s.work.Handover.Inherited(); earlier != nil && !s.work.Manifest.Traits().Replicas {
		return nil, s.continueReport(ctx, earlier.Report)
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

// continueReport repeats what a script has reported before the node's restart. Only the live output has that already.
func (s *scriptRun) continueReport(ctx context.Context, soFar protocol.CID) error {
	if !soFar.Defined() {
		return errors.New("the script's output was lost during a restart, because the store was full")
	}
	file, err := storage.NewFile(ctx, s.blocks, soFar)
	if err != nil {
		return fmt.Errorf("reading the script's output from before a restart: %w", err)
	}

	// The report may have stopped within a part, so its parsers must see all of it.
	live := io.Discard
	toLive := stream.Func(func(p []byte) (int, error) { return live.Write(p) })
	s.run.Out = io.MultiWriter(shellcmd.StdoutCopy(s.saver), s.run.Out, shellcmd.NewReportWriter(toLive).LiveCopy())
	if _, err := io.Copy(s.run.Out, file); err != nil {
		return fmt.Errorf("copying the script's output from before a restart: %w", err)
	}
	live = s.work.LiveOutput
	return nil
}
