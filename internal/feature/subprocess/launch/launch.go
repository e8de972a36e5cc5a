// Package launch has what the launchers of modules and of commands share: it fetches a program's files, connects a
// subprocess to its task, and accounts for what the subprocess uses.
package launch

import (
	"cmp"
	"context"
	"io"
	"path/filepath"

	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/gpu"
	"github.com/meshnode/meshnode/internal/core/task/resource"
	"github.com/meshnode/meshnode/internal/core/task/usage"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/subprocess/filecache"
	"github.com/meshnode/meshnode/protocol"
)

// Config holds the dependencies of a Host.
type Config struct {
	Run    subprocess.Runner
	Dir    string           // for the caches of programs
	Memory *resource.Budget // if not nil, limits the total memory of the node's subprocesses
	Usage  *usage.Recorder  // if not nil, records what they use for each job
}

// Host runs the programs of a node's tasks in subprocesses. It is safe for concurrent use.
type Host struct {
	Config
	files *filecache.Cache
}

// New returns a Host. It starts no goroutine and does not access the disk.
func New(cfg Config) *Host {
	return &Host{Config: cfg, files: filecache.New(filepath.Join(cfg.Dir, "files"), "", keepFiles, MaxFile)}
}

// ClearCache removes the cached files that no task is using.
func (h *Host) ClearCache() { h.files.Clear() }

// Prepare fetches the files and side inputs of a launch, and describes its run except for the program. Both are valid
// until release is called.
func (h *Host) Prepare(ctx context.Context, l *task.Launch) (run subprocess.Run, files []subprocess.File, release func(), err error) {
	sides, err := l.SideFiles(ctx)
	if err != nil {
		return run, nil, nil, err
	}
	files, releaseFiles, err := h.Files(ctx, l.Blocks, append(sides, l.Program.Files...))
	if err != nil {
		return run, nil, nil, err
	}
	env, in, releaseInput, err := chooseLocale(l, l.Env(), l.Streams[0])
	if err != nil {
		releaseFiles()
		return run, nil, nil, err
	}

	run = subprocess.Run{
		Limits: l.Work.Manifest.Limits,
		Share:  h.Share(l.Work.Grant),
		Env:    env,
		Redact: l.Secrets(),
		In:     in,
		Out:    l.Out,
		Err:    cmp.Or(l.Work.LiveLog, io.Discard),
		RawErr: l.Reports(),
		Abort:  cmp.Or(l.Work.Lasting, ctx).Done(),
	}
	return run, files, func() { releaseInput(); releaseFiles() }, nil
}

// Share returns the part of the node's memory that a grant allows.
func (h *Host) Share(g task.Grant) resource.Share {
	return resource.Share{Budget: h.Memory, Reserved: g.Memory, Ceiling: g.MemoryCeiling, Preemptible: g.Preemptible}
}

// Execute passes a prepared run to start, records its outcome, and returns like a task.Launcher.
func (h *Host) Execute(ctx context.Context, l *task.Launch, start subprocess.Runner, run subprocess.Run) (log []byte, err error) {
	l.Work.Prepared()
	watch := h.Watch(l)
	run.Hosted = watch.Begin
	report, err := runWatched(ctx, start, run)
	watch.End()

	l.RecordMemory(report.PeakMemory)
	l.Record(task.Summary{
		CPUTime: report.CPUTime, Commands: report.Commands, FailedCommands: report.FailedCommands,
		FailedStatus: report.FailedStatus, Reason: report.Reason,
	})
	return report.Log, err
}

// Watch prepares to measure a program. The caller must end the watch.
func (h *Host) Watch(l *task.Launch) *usage.Watch {
	return h.Usage.Watch(usage.Program{Job: l.Work.Job, GPUs: gpu.IDs(l.Work.Grant.GPUs), Module: l.Program.Kind == protocol.Wasm})
}
