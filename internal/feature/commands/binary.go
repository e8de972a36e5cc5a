package commands

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/feature/commands/resident"
	"github.com/meshnode/meshnode/internal/feature/commands/shipped"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/subprocess/launch"
	"github.com/meshnode/meshnode/protocol"
)

// keepBinaries limits the executables in the cache. Each has tens of megabytes, and an evicted one
// is copied again from the block store.
const keepBinaries = 4

// launchBinary is the task.Launcher that runs a function of the job's own executable in a resident worker.
func (h *Host) launchBinary(ctx context.Context, l *task.Launch) ([]byte, error) {
	if h.Residents == nil {
		return nil, errNoResidents
	}
	path, release, err := launch.Fetch(ctx, h.binaries, l.Blocks, l.Program.Module)
	if err != nil {
		return nil, err
	}
	defer release()
	if path, err = sandbox.Resolve(path); err == nil {
		err = os.Chmod(path, 0o500)
	}
	if err != nil {
		return nil, fmt.Errorf("preparing the program's executable: %w", err)
	}

	c := h.newLaunch(l)
	work, end := c.residentTask(ctx)
	defer end()
	work.Func = l.Program.Func
	work.Args = l.Program.Args
	diagnosis := shipped.NewDiagnosis()
	work.Log = io.MultiWriter(work.Log, diagnosis)

	env := shipped.Env(path, c.manifest.Limits, c.manifest.Require.Cores, launch.WithHome(l.JobEnv()))
	key, start := c.residentWorker(&protocol.Program{Kind: protocol.Exec, Command: shipped.Command}, env, path)
	err = resident.Run(ctx, h.Residents, key, start, work)
	return nil, diagnosis.Explain(err, work.Begun)
}
