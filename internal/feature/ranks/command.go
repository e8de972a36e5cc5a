package ranks

import (
	"bufio"
	"bytes"
	"io"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/ranks/rankenv"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// readCommand takes the command from the input of a script. The rest of the input stays in the returned run.
func readCommand(run subprocess.Run) (*shellcmd.Command, subprocess.Run, error) {
	batch, ok := run.Program.(command.Batch)
	if !ok {
		return nil, run, subprocess.Errorf(protocol.FailLoad, "only a script of meshnode submit can run on several nodes")
	}
	if len(batch.Inline) > 0 {
		run.In = bytes.NewReader(batch.Inline)
		batch.Inline = nil
		run.Program = batch
	}
	in := bufio.NewReader(run.In)
	run.In = in
	e, err := shellcmd.Read(in)
	if err != nil {
		return nil, run, subprocess.Errorf(protocol.FailLoad, "reading the script's command: %v", err)
	}
	return e, run, nil
}

// withCommand reverses readCommand.
func withCommand(run subprocess.Run, e *shellcmd.Command) subprocess.Run {
	run.In = io.MultiReader(bytes.NewReader(shellcmd.Append(nil, e)), run.In)
	return run
}

// idle returns a command that has the files and the environment of e, and succeeds after rankDir.wake. It ends
// like any script, so that what the processes beside it have written is saved.
func idle(e *shellcmd.Command) *shellcmd.Command {
	waiting := *e
	waiting.Command = `read -r line <"$` + rankenv.DirVar + `/` + wakeName + `"`
	waiting.SlotAt = nil
	waiting.Shell = ""
	waiting.Timeout = 0 // the first rank, which starts last, has the limit
	waiting.Stdout, waiting.Stderr = "", ""
	return &waiting
}
