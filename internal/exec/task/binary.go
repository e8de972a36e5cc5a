package task

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/meshnode/meshnode/internal/exec/resident"
	"github.com/meshnode/meshnode/internal/exec/sandbox"
	"github.com/meshnode/meshnode/internal/exec/shipped"
	"github.com/meshnode/meshnode/protocol"
)

// keepBinaries limits the executables in the cache. Each has tens of megabytes, and an evicted one
// is copied again from the block store.
const keepBinaries = 4

// runBinary runs a function of the job's own executable in a resident worker. It writes the log
// directly.
func (t *running) runBinary(ctx context.Context, p *protocol.Program, streams []io.Reader, out io.Writer) error {
	if t.r.cfg.Residents == nil {
		return errNoSubprocesses
	}
	path, release, err := fetchFile(ctx, t.r.binaries, t.get, p.Module)
	if err != nil {
		return err
	}
	defer release()
	if path, err = sandbox.Resolve(path); err == nil {
		err = os.Chmod(path, 0o500)
	}
	if err != nil {
		return fmt.Errorf("preparing the program's executable: %w", err)
	}
	task, end := t.residentTask(ctx, streams, out)
	defer end()
	task.Func, task.Args = p.Func, p.Args
	diagnosis := shipped.NewDiagnosis()
	task.Log = io.MultiWriter(task.Log, diagnosis)
	m := t.w.Manifest
	env := shipped.Env(path, m.Limits, m.Require.Cores, WithHome(t.jobEnv()))
	key, start := t.residentWorker(&protocol.Program{Kind: protocol.Exec, Command: shipped.Command}, env, path)
	err = resident.Run(ctx, t.r.cfg.Residents, key, start, task)
	return diagnosis.Explain(err, task.Begun)
}
