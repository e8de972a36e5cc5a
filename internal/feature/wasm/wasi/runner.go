package wasi

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/experimental"
	"github.com/tetratelabs/wazero/imports/wasi_snapshot_preview1"
	"github.com/tetratelabs/wazero/sys"

	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// programName is a module's argument 0. Unlike the module's path, it is the same on every node.
	programName = "program"
	// maxModule limits a module's size. Go programs take 2 to 20 MB.
	maxModule = 256 << 20
	// maxTrap bounds the text of a trap, which ends in a stack trace.
	maxTrap = 2 << 10
)

// runner holds the runtime and an LRU cache of compiled modules. Only the goroutine that runs
// tasks uses it.
type runner struct {
	cache   string // directory of compiled modules
	runtime wazero.Runtime
	files   map[fileKey]moduleKey // the hashes of files read earlier
	modules []cachedModule        // most recently used last
	out     *bufio.Writer         // buffers standard output, because many modules print one line at a time
}

// maxFiles limits the remembered file hashes. Each node in a process has its own file for the same
// module.
const maxFiles = 1024

// fileKey identifies a version of a file.
type fileKey struct {
	path  string
	size  int64
	mtime int64
}

// moduleKey is the hash of a module.
type moduleKey [sha256.Size]byte

type cachedModule struct {
	key      moduleKey
	compiled wazero.CompiledModule
}

// engine returns wazero's compiler on amd64 and arm64, and its slower interpreter elsewhere.
func engine(interpret bool) wazero.RuntimeConfig {
	if interpret {
		return wazero.NewRuntimeConfigInterpreter()
	}
	return wazero.NewRuntimeConfig()
}

func newRunner(cache string, base wazero.RuntimeConfig) (*runner, error) {
	files, err := wazero.NewCompilationCacheWithDir(cache)
	if err != nil {
		return nil, err
	}
	// WithCloseOnContextDone would make modules six to nine times slower, so the parent kills this
	// process instead.
	cfg := base.WithCompilationCache(files).WithDebugInfoEnabled(false)
	r := wazero.NewRuntimeWithConfig(context.Background(), cfg)
	if _, err := wasi_snapshot_preview1.Instantiate(context.Background(), r); err != nil {
		return nil, err
	}
	return &runner{cache: cache, runtime: r, files: map[fileKey]moduleKey{}, out: bufio.NewWriterSize(nil, subprocess.ChunkSize)}, nil
}

// load returns the compiled form of the module at path.
func (w *runner) load(ctx context.Context, path string) (wazero.CompiledModule, *subprocess.Result) {
	fail := func(kind protocol.FailKind, format string, err error) (wazero.CompiledModule, *subprocess.Result) {
		r := subprocess.Failure(kind, format, err)
		return nil, &r
	}
	info, err := os.Stat(path)
	if err != nil {
		return fail(protocol.FailHost, "reading the module: %v", err)
	}
	file := fileKey{path, info.Size(), info.ModTime().UnixNano()}
	if c := w.known(w.files[file]); c != nil {
		return c, nil
	}
	if info.Size() > maxModule {
		return fail(protocol.FailLoad, "%v", fmt.Errorf("the module has %d bytes, at most %d are allowed", info.Size(), maxModule))
	}
	binary, err := os.ReadFile(path)
	if err != nil {
		return fail(protocol.FailHost, "reading the module: %v", err)
	}
	key := moduleKey(sha256.Sum256(binary))
	if len(w.files) >= maxFiles {
		clear(w.files)
	}
	w.files[file] = key
	if c := w.known(key); c != nil {
		return c, nil
	}
	done := lockModule(w.cache, key)
	defer done()
	begun := time.Now()
	compiled, err := w.runtime.CompileModule(experimental.WithCompilationWorkers(ctx, runtime.NumCPU()), joinSegments(binary))
	if err != nil {
		return fail(protocol.FailLoad, "the module cannot be compiled: %v", err)
	}
	if time.Since(begun) > 200*time.Millisecond {
		debug.FreeOSMemory() // compiling took hundreds of megabytes
	}
	if len(w.modules) >= subprocess.MaxModules {
		_ = w.modules[0].compiled.Close(ctx)
		w.modules = slices.Delete(w.modules, 0, 1)
	}
	w.modules = append(w.modules, cachedModule{key, compiled})
	return compiled, nil
}

// known returns a module from the cache, or nil.
func (w *runner) known(key moduleKey) wazero.CompiledModule {
	i := slices.IndexFunc(w.modules, func(m cachedModule) bool { return m.key == key })
	if i < 0 {
		return nil
	}
	m := w.modules[i]
	w.modules = append(slices.Delete(w.modules, i, i+1), m)
	return m.compiled
}

// run runs a module on a thread that dies with the parent, because this process may not notice
// the parent's exit while compiled code runs.
func (w *runner) run(t *subprocess.Task, m Module) (result subprocess.Result) {
	ctx := context.Background()
	compiled, bad := w.load(ctx, m.Path)
	if bad != nil {
		return *bad
	}
	if compiled.ExportedFunctions()["_start"] == nil {
		return subprocess.Failure(protocol.FailLoad, "the module exports no _start: build it as a command for WASI preview 1 (Go: GOOS=wasip1 GOARCH=wasm)")
	}
	memory := &memoryLimit{limit: uint64(t.Memory)}
	out := w.out
	out.Reset(t.Stdout)
	cfg := wazero.NewModuleConfig().WithName("").WithStartFunctions().WithArgs(programName).
		WithStdin(t.Input(out.Flush)).WithStdout(out).WithStderr(t.Stderr).
		WithRandSource(rand.NewChaCha8(m.Seed)).
		WithFSConfig(wazero.NewFSConfig().WithFSMount(newFileSystem(m.Files), "/"))
	for _, e := range t.Env {
		name, value, _ := strings.Cut(e, "=")
		cfg = cfg.WithEnv(name, value)
	}

	release := dieWithParent()
	defer release()
	t.Start()
	defer func() {
		// An initial memory over the limit can be refused only by a panic, which may leave the
		// runtime in a bad state.
		if r := recover(); r != nil {
			result = memory.explain(subprocess.Failure(protocol.FailHost, "the wasm runtime failed: %v", r))
			result.Retire = true
		}
	}()
	instance, err := w.runtime.InstantiateModule(experimental.WithMemoryAllocator(ctx, memory), compiled, cfg)
	if err != nil {
		result = subprocess.Failure(protocol.FailLoad, "the module cannot be started: %s; it may import only wasi_snapshot_preview1", oneLine(err))
		if strings.HasPrefix(err.Error(), "start ") {
			result = trap(err) // in the module's own start function
		}
		result.Retire = true // its partial allocations are not freed
		return memory.explain(result)
	}
	err = call(ctx, instance)
	_ = instance.Close(ctx)
	_ = out.Flush() // see subprocess.Task
	if err != nil {
		return memory.explain(trap(err))
	}
	return subprocess.Result{Peak: memory.peak}
}

func call(ctx context.Context, instance api.Module) error {
	_, err := instance.ExportedFunction("_start").Call(ctx)
	if exit, ok := errors.AsType[*sys.ExitError](err); ok && exit.ExitCode() == 0 {
		return nil
	}
	return err
}

// trap converts a module's error into a result.
func trap(err error) subprocess.Result {
	if exit, ok := errors.AsType[*sys.ExitError](err); ok {
		r := subprocess.Failure(protocol.FailExit, "the program ended with exit status %d", exit.ExitCode())
		r.Code = int(exit.ExitCode())
		return r
	}
	return subprocess.Failure(protocol.FailTrap, "the program trapped: %s", oneLine(err))
}

// oneLine joins the lines of a wasm stack trace.
func oneLine(err error) string {
	var b bytes.Buffer
	for line := range strings.Lines(err.Error()) {
		if b.Len() > 0 {
			b.WriteString(" | ")
		}
		b.WriteString(strings.TrimSpace(line))
	}
	return strings.ToValidUTF8(string(b.Bytes()[:min(b.Len(), maxTrap)]), "")
}
