package dataset

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"

	sorting "github.com/meshnode/meshnode/internal/core/task/shuffle"
	"github.com/meshnode/meshnode/internal/feature/commands/resident"
	"github.com/meshnode/meshnode/internal/feature/commands/shipped"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

const platform = runtime.GOOS + "/" + runtime.GOARCH

// self is the program's executable. It is nil until Init is called.
var self atomic.Pointer[executable]

// Init lets the program run its pipelines on ordinary nodes, by shipping its own executable to
// them. It must be the first call in main, or in TestMain.
//
// In a copy that a node has started, Init runs tasks and never returns, so the rest of main runs
// only on the submitter. Package initialization runs everywhere. Init also calls [node.ServeChild].
//
// # Inside a shipped program
//
// Standard output and standard error go to the task's log, which "meshnode job logs" shows.
// os.Getenv returns the job's Env and Secrets, but not the submitter's variables. GOMAXPROCS
// defaults to the task's slots plus one.
//
// A process counts against JobSpec.Memory and the node's memory for tasks, and is confined by the
// node's sandbox. JobSpec.Timeout and Output apply to each task, and IdleTimeout does not apply. A
// crash or os.Exit fails the job. If the process is killed, its task runs again.
//
// # Nodes that cannot run the program
//
// A node with another operating system or architecture is left out, and the submitter logs one
// warning with log/slog. A node on which the executable cannot start is left out too, for example
// if it lacks a shared library or initialization panics. [Result.Wait] then logs one warning with
// the reason. If no node can start the executable, the job fails. CGO_ENABLED=0 builds one that
// needs no libraries.
func Init() {
	node.ServeChild()
	shipped.ServeIfWorker(serveShipped)
	if self.Load() == nil {
		self.Store(openExecutable())
	}
}

// serveShipped runs a task in a worker process.
func serveShipped(c *resident.Call) error {
	registry.Lock()
	p := registry.pipelines[c.Func]
	registry.Unlock()
	if p == nil {
		return loadError("the pipeline %q is not defined when main calls dataset.Init: define it in a package-level variable", c.Func)
	}
	scratch := func() (*os.File, error) { return sorting.Scratch(".") } // the node gives each worker a directory
	beside := func(_ context.Context, i int) (io.ReadCloser, error) {
		in, err := c.SideInput(i)
		return io.NopCloser(in), err
	}
	ctx := context.Background() // the node cancels a task by killing the process
	inv := &node.Invocation{Args: c.Args, Index: c.Index, Tasks: c.Tasks, Streams: c.Streams}
	return p.runTask(&run{ctx: ctx, inv: inv, beside: beside, scratch: scratch, log: c.Log}, c.Out)
}

// executable is the file of the running program. It stays open, because a rebuild may replace the
// file at its path.
type executable struct {
	file *os.File
	err  error
}

func openExecutable() *executable {
	path, err := os.Executable()
	if err != nil {
		return &executable{err: err}
	}
	f, err := os.Open(path)
	return &executable{f, err}
}

// path returns a path with the executable's content, which is valid until release is called.
func (e *executable) path() (path string, release func(), err error) {
	if e.err != nil {
		return "", nil, e.err
	}
	running, err := e.file.Stat()
	if err != nil {
		return "", nil, err
	}
	if current, err := os.Lstat(e.file.Name()); err == nil && os.SameFile(running, current) {
		return e.file.Name(), func() {}, nil
	}
	temp, err := os.CreateTemp("", "meshnode-executable-")
	if err != nil {
		return "", nil, err
	}
	release = func() { _ = os.Remove(temp.Name()) }
	_, err = io.Copy(temp, io.NewSectionReader(e.file, 0, running.Size()))
	if err := errors.Join(err, temp.Close()); err != nil {
		release()
		return "", nil, err
	}
	return temp.Name(), release, nil
}

// ships reports whether a pipeline needs the executable to be shipped, as opposed to running in the
// nodes that have registered it.
func (m *Mesh) ships(pipeline string) bool {
	if m.embedded == nil {
		return true
	}
	registered := func(id string) bool { return id == pipeline || strings.HasPrefix(id, pipeline+"@") }
	return self.Load() != nil && !slices.ContainsFunc(m.embedded.Peers(), func(p node.Peer) bool {
		return p.Self && slices.ContainsFunc(p.Funcs, registered)
	})
}

// ship submits the job of a pipeline with the program's executable.
func (m *Mesh) ship(ctx context.Context, pipeline string, spec node.JobSpec) (protocol.CID, error) {
	if self.Load() == nil {
		return "", fmt.Errorf("%w: the pipeline %q cannot be shipped to other nodes: main must first call dataset.Init", node.ErrInput, pipeline)
	}
	path, release, err := self.Load().path()
	if err != nil {
		return "", fmt.Errorf("reading this program's executable: %w", err)
	}
	defer release()
	for _, p := range spec.Programs() {
		if p.Kind == protocol.Func {
			p.Kind, p.Path, p.Platform = protocol.Binary, path, platform
		}
	}
	job, err := m.jobs.Submit(ctx, spec, nil)
	if err == nil {
		m.warnOfPlatforms(ctx)
	}
	return job, err
}
