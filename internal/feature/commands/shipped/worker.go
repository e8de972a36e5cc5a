package shipped

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/feature/commands/resident"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// pathVar passes the executable's path to the shell, which then never parses it.
	pathVar = "MESHNODE_EXECUTABLE"
	// workerVar is set in the environment of a worker, to its memory limit in bytes or to 0.
	workerVar = "MESHNODE_WORKER"
)

// Command starts a worker.
const Command = `exec "$` + pathVar + `" 3<&0 4>&1 5>&2 </dev/null >&2`

// The descriptors that Command sets up.
const (
	inFD  = 3
	outFD = 4
	logFD = 5 // a copy of standard error, which stays open whatever the program does
)

const (
	// ballastSize raises the heap size at which the collector first runs. A new process would
	// otherwise collect after every few megabytes. The ballast is never touched, so it takes no memory.
	ballastSize = 16 << 20
	// pipeSize holds a whole frame of input. With the default of 64 KiB, the node and the worker would
	// wake each other several times for each frame.
	pipeSize = 512 << 10
	// trimAfter is how long a worker is idle before it returns its free memory to the system.
	trimAfter = 500 * time.Millisecond
)

// Env returns the environment for Command: env, and the variables that set up a worker.
func Env(path string, limits protocol.Limits, slots int, env []string) []string {
	if limits.Elastic {
		limits.Memory = 0
	}
	// By default, every worker's collector would use all cores. The extra one lets it run concurrently.
	threads := fmt.Sprintf("GOMAXPROCS=%d", max(1, slots)+1)
	return slices.Concat([]string{threads}, env, []string{pathVar + "=" + path, fmt.Sprintf("%s=%d", workerVar, limits.Memory)})
}

// ServeIfWorker runs tasks and exits if Command started this process. Otherwise it returns
// immediately.
func ServeIfWorker(handle func(*resident.Call) error) {
	limit, isWorker := os.LookupEnv(workerVar)
	if !isWorker {
		return
	}
	os.Unsetenv(workerVar) // a function may start this executable as an ordinary program
	for _, fd := range []int{inFD, outFD, logFD} {
		syscall.CloseOnExec(fd)
	}
	in, out := os.NewFile(inFD, "node"), os.NewFile(outFD, "node")
	subprocess.GrowPipe(in, pipeSize)
	subprocess.GrowPipe(out, pipeSize)
	ballast := make([]byte, ballastSize)
	if n, _ := strconv.ParseInt(limit, 10, 64); n > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(n/4*3 + ballastSize) // garbage alone must not exceed the limit
	}
	trim := time.AfterFunc(trimAfter, debug.FreeOSMemory)
	err := resident.Serve(in, out, os.NewFile(logFD, "log"), func(c *resident.Call) error {
		trim.Stop()
		defer trim.Reset(trimAfter)
		return run(handle, c)
	})
	runtime.KeepAlive(ballast)
	fmt.Fprintf(os.Stderr, "%s is set, so this process runs a node's tasks, but %v\n", workerVar, err)
	os.Exit(1)
}

// run runs a task and measures it. The task has its own goroutine, which it may exit.
func run(handle func(*resident.Call) error, c *resident.Call) error {
	before, done := footprint(), make(chan error)
	go func() {
		err := errors.New("the function exited its goroutine instead of returning")
		defer func() { done <- err }()
		err = handle(c)
	}()
	err := <-done
	if after := footprint(); after > before { // otherwise it is the peak of an earlier task
		c.PeakMemory = after
	}
	return err
}

// footprint returns the memory that the runtime holds. The runtime returns memory slowly, so this is
// close to its recent peak.
func footprint() int64 {
	s := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(s)
	return max(0, int64(s[0].Value.Uint64()-s[1].Value.Uint64())-ballastSize)
}
