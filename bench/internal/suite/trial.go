package suite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
)

// Trial is one run of one case. It works like a testing.T: Must and Fatalf end the trial, and so do
// the methods that return no error. Only Error and Context may be called from other goroutines.
type Trial struct {
	Options
	Case    string
	Run     int
	Dir     string // an empty directory, removed after the trial
	Figures []*Figure
	Note    string // shown beside the figures
	Problem string // why the trial is wrong or incomplete; it fails the run
	Detail  any    // for the suite's Finish and Document

	ctx      context.Context // as in testing.T, so that every method obeys the timeout
	root     string          // the directory of the whole run
	shared   *shared
	stderr   io.Writer
	cleanups []func() error
	mu       sync.Mutex // guards Problem
}

// run calls body in a goroutine of its own, which Must can end, and then cleans up. It fails only if
// it could not call body.
func (t *Trial) run(body func(*Trial)) (err error) {
	if t.Dir, err = os.MkdirTemp(t.root, fmt.Sprintf("%s-%d-", t.Case, t.Run)); err != nil {
		return fmt.Errorf("creating the directory of a trial: %w", err)
	}
	if !t.keep {
		t.Cleanup(func() error { return os.RemoveAll(t.Dir) })
	}
	var wg sync.WaitGroup
	wg.Go(func() { body(t) })
	wg.Wait()
	for _, cleanup := range slices.Backward(t.cleanups) {
		t.Error(cleanup())
	}
	t.cleanups = nil // the report keeps the trial, but must not keep its meshes in memory
	return nil
}

// Error adds err to the trial's problem, unless it is nil.
func (t *Trial) Error(err error) {
	if err == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.Problem != "" {
		t.Problem += "; "
	}
	t.Problem += err.Error()
}

// Must ends the trial with err as its problem, unless err is nil. Deferred calls still run.
func (t *Trial) Must(err error) {
	if err != nil {
		t.Error(err)
		runtime.Goexit()
	}
}

// Fatalf ends the trial with a problem.
func (t *Trial) Fatalf(format string, args ...any) { t.Must(fmt.Errorf(format, args...)) }

// Logf prints the progress of a long trial.
func (t *Trial) Logf(format string, args ...any) {
	fmt.Fprintf(t.stderr, "%s %s: %s\n", time.Now().Format(time.TimeOnly), t.Case, fmt.Sprintf(format, args...))
}

// Cleanup registers a function to call after the trial, before those that were registered earlier.
func (t *Trial) Cleanup(f func() error) { t.cleanups = append(t.cleanups, f) }

// Discard removes a directory before the trial ends, unless --keep is given.
func (t *Trial) Discard(dir string) {
	if !t.keep {
		t.Must(os.RemoveAll(dir))
	}
}

// Context returns a context that is canceled by an interrupt or by the trial's timeout.
func (t *Trial) Context() context.Context { return t.ctx }

// Timeout limits the rest of the trial.
func (t *Trial) Timeout(d time.Duration) {
	ctx, cancel := context.WithTimeoutCause(t.ctx, d, fmt.Errorf("the trial was not done within %s", d))
	t.ctx = ctx
	t.Cleanup(func() error { cancel(); return nil })
}

// Sleep waits for d.
func (t *Trial) Sleep(d time.Duration) { t.Must(cluster.Sleep(t.ctx, d)) }

// Binary returns the absolute path of the meshnode binary to measure.
func (t *Trial) Binary() string {
	if t.Bin == "" {
		return t.Build("meshnode", cluster.Command)
	}
	return t.Program(t.Bin)
}

// Program returns the absolute path of a program that a flag names.
func (t *Trial) Program(name string) string {
	path, err := exec.LookPath(name)
	if err != nil { // it may be in the working directory
		path = name
	}
	path, err = filepath.Abs(path)
	t.Must(err)
	return path
}

// Build returns the path of a Go program, which it compiles once in a run. All programs are in one
// directory.
func (t *Trial) Build(name, source string) string {
	path := filepath.Join(t.root, name)
	if _, err := os.Stat(path); err != nil {
		t.Must(cluster.Compile(t.ctx, source, path))
	}
	return path
}

// complete adds the binary, the directory and the log level to the configuration of a mesh.
func (t *Trial) complete(cfg cluster.Config) cluster.Config {
	if cfg.Bin == "" && cfg.Program == nil && cfg.Testnet == nil {
		cfg.Bin = t.Binary()
	}
	cfg.Dir = cmp.Or(cfg.Dir, t.Dir)
	cfg.Level = t.level
	return cfg
}

// Start starts a mesh that lasts for this trial. It returns the seconds that this took.
func (t *Trial) Start(cfg cluster.Config) (*cluster.Cluster, float64) {
	cfg = t.complete(cfg)
	began := time.Now()
	c, err := cluster.Start(t.ctx, cfg)
	t.Must(err)
	t.Cleanup(c.Close)
	return c, time.Since(began).Seconds()
}

// Shared returns the mesh with the given key, which lasts for the trial's series. It starts the mesh
// if no earlier trial did.
func (t *Trial) Shared(key any, cfg cluster.Config) *cluster.Cluster {
	if c := t.shared.meshes[key]; c != nil {
		return c
	}
	var err error
	cfg.Dir, err = os.MkdirTemp(t.root, "mesh-")
	t.Must(err)
	t.shared.dirs = append(t.shared.dirs, cfg.Dir)
	c, err := cluster.Start(t.ctx, t.complete(cfg))
	t.Must(err)
	t.shared.meshes[key] = c
	return c
}

// shared holds the meshes of a series.
type shared struct {
	meshes map[any]*cluster.Cluster
	dirs   []string
}

func (s *shared) close(keep bool) (err error) {
	for _, c := range s.meshes {
		err = errors.Join(err, c.Close())
	}
	clear(s.meshes)
	for _, dir := range s.dirs {
		if !keep {
			err = errors.Join(err, os.RemoveAll(dir)) // the next series needs the disk space
		}
	}
	return err
}
