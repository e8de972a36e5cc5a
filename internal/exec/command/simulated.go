package command

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// SimulatedShell runs the commands of a [Batch] in this process, for tests in virtual time, which cannot wait for a
// child. It returns a command's exit status, and must return when ctx is done. A command has no directory, so it
// gets no files and no input, returns no files and saves no checkpoint.
type SimulatedShell func(ctx context.Context, command string, stdout io.Writer) (status int)

// Run is like subprocess.Pool.Run. It fails for any program but a Batch.
func (s SimulatedShell) Run(ctx context.Context, r subprocess.Run) (report subprocess.Report, err error) {
	batch, ok := r.Program.(Batch)
	if !ok {
		return report, subprocess.Errorf(protocol.FailLoad, "a simulated shell runs only scripts and the commands of meshnode each")
	}
	if len(batch.Inline) > 0 {
		r.In = bytes.NewReader(batch.Inline)
	}

	in := bufio.NewReader(r.In)
	out := shellcmd.NewReportWriter(r.Out)
	for ctx.Err() == nil {
		e, err := shellcmd.Read(in)
		if err == io.EOF { // Read does not wrap it
			return report, nil
		}
		if err != nil {
			return report, subprocess.Errorf(protocol.FailLoad, "%v", err)
		}
		if len(e.Files) > 0 || e.Input > 0 {
			return report, subprocess.Errorf(protocol.FailLoad, "the commands of a simulated shell must not have files or input")
		}

		end := s.runCommand(ctx, e, out.Stdout())
		if batch.Script != nil && batch.Script.Observer != nil {
			batch.Script.Observer.Ending(ctx.Err() != nil)
		}
		if err := out.End(end); err != nil {
			return report, err
		}
		report.Commands++
		if end.Failed() {
			report.FailedCommands++
		}
	}
	return report, ctx.Err()
}

func (s SimulatedShell) runCommand(ctx context.Context, e *shellcmd.Command, stdout io.Writer) *shellcmd.Outcome {
	end := &shellcmd.Outcome{Seq: e.Seq, Command: shellcmd.Abbreviate(e.Command), Started: time.Now()}
	end.Exit = s(ctx, e.Command, stdout)
	end.Duration = time.Since(end.Started)
	if ctx.Err() != nil {
		end.Exit = 0
		end.Signal = int(syscall.SIGTERM)
	}
	return end
}
