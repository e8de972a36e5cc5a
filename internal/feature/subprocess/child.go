package subprocess

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/sandbox/netns"
	"github.com/meshnode/meshnode/internal/feature/subprocess/fdsocket"
)

// childVar is the environment variable that makes the binary run as a child. Its value is the
// directory of compiled modules.
const childVar = "MESHNODE_GUEST_CHILD"

// DirVar is the variable that names a task's directory to processes whose HOME does not. The pool
// finds them by it if their child has been killed.
const DirVar = "MESHNODE_FOLDER"

// MaxModules is how many compiled modules a child keeps.
const MaxModules = 8

const (
	// helloTimeout limits a child's startup, which usually takes tens of milliseconds but much
	// longer on a machine that is swapping.
	helloTimeout = 30 * time.Second
	// endGrace is how long a child may take to stop its task's processes and exit before it is
	// killed.
	endGrace = 5 * time.Second
	// killWait is how long to wait for a killed child.
	killWait = time.Second
)

var errNoChild = errors.New("did not answer as a subprocess: its main must call ServeIfChild first")

// child is the parent's side of one child process. It is owned by one task at
// a time, or by the pool's idle list.
type child struct {
	*conn
	process *os.Process
	state   *os.ProcessState // valid once done is closed; nil if that is unknown
	in      *os.File         // the parent's end of the child's input
	out     *os.File
	fds     fdsocket.Socket
	stderr  *stream.HeadTail // the child's own; valid once done is closed
	dirs    *poolDirs        // nil if an earlier process has started the child
	lock    *os.File         // keeps other pools from removing its directories
	unread  *bytes.Reader    // what an earlier process had read of out, and not handled
	done    chan struct{}    // closed once the process is reaped

	received, unsent []byte // buffers for the content of frames

	modules []string // the modules that it has compiled, most recently used last
	// The directory of its last command, and the key and the owner of the files that it keeps there.
	dir, files, owner string
	// If it confines commands, their domain and the parent of their directories.
	domain, own string
}

// newChild returns a child without its process. Its first frames are read from unread.
func newChild(in, out *os.File, fds fdsocket.Socket, unread []byte) *child {
	c := &child{in: in, out: out, fds: fds, stderr: stream.NewHeadTail(16 << 10), done: make(chan struct{})}
	c.unread = bytes.NewReader(unread)
	c.conn = newConn(io.MultiReader(c.unread, out), in)
	c.received = make([]byte, maxOutputFrame)
	c.unsent = make([]byte, ChunkSize)
	return c
}

func startChild(cfg Config, dirs *poolDirs, policy *sandbox.Policy, network *netns.Config) (*child, error) {
	if os.Getenv(childVar) != "" {
		return nil, fmt.Errorf("this process was itself started as a subprocess and %w", errNoChild)
	}
	exe, name := cfg.Executable, cfg.Executable
	if exe == "" {
		var err error
		if exe, err = ownBinary(); err != nil {
			return nil, fmt.Errorf("locating the running executable: %w", err)
		}
		name = os.Args[0]
	}
	theirIn, in, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	out, theirOut, err := os.Pipe()
	if err != nil {
		closeAll([]*os.File{theirIn, in})
		return nil, err
	}
	fds, theirFDs, err := fdsocket.Pair()
	if err != nil {
		closeAll([]*os.File{theirIn, in, out, theirOut})
		return nil, err
	}
	GrowPipe(in, PipeSize)
	GrowPipe(out, PipeSize)
	c := newChild(in, out, fds, nil)
	c.dirs = dirs
	c.lock = dirs.lock
	cmd := exec.Command(exe)
	cmd.Args = []string{name, "guest-process"} // what ps shows
	cmd.Env = childEnv(dirs.cache)
	cmd.Stderr = c.stderr
	cmd.ExtraFiles = []*os.File{theirIn, theirOut, theirFDs}
	cmd.WaitDelay = endGrace
	cmd.SysProcAttr = ownGroup()
	policy.Isolate(cmd.SysProcAttr)
	stage, err := netns.Prepare(cmd, network)
	if err != nil {
		closeAll(append(cmd.ExtraFiles, in, out))
		fds.Close()
		return nil, err
	}
	defer stage.Close()
	started := make(chan error)
	go func() {
		defer close(c.done)
		// The parent-death signal is sent when the thread that started the child exits.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		c.process = cmd.Process
		started <- err
		if err == nil {
			cfg.Logger.Debug("subprocess started", "pid", c.pid())
			_ = cmd.Wait() // ProcessState has the outcome
			c.state = cmd.ProcessState
			cfg.Logger.Debug("subprocess exited", "pid", c.pid())
		}
	}()
	err = <-started
	// Close them now, because a reader sees EOF only once all write ends are closed.
	closeAll(cmd.ExtraFiles)
	if err != nil {
		closeAll([]*os.File{in, out})
		fds.Close()
		return nil, err
	}
	if err = stage.Await(); err != nil {
		err = fmt.Errorf("setting up its private network: %w", err)
	} else if err = c.hello(); err != nil {
		err = fmt.Errorf("%s %w", name, err)
	} else if policy != nil {
		c.domain = policy.Domain()
		c.own = dirs.next("")
		err = os.Mkdir(c.own, 0o700)
	}
	if err != nil {
		c.kill()
		c.end()
		return nil, err
	}
	return c, nil
}

// childEnv returns the part of the node's environment that a child needs. A task gets even less.
func childEnv(cache string) []string {
	env := []string{childVar + "=" + cache}
	for _, kv := range os.Environ() {
		name, _, _ := strings.Cut(kv, "=")
		switch name {
		case "PATH", "TMPDIR", "GODEBUG", "GOTRACEBACK", "GORACE", "GOCOVERDIR":
			env = append(env, kv)
		}
	}
	return env
}

// hello waits for the child's first frame. It needs a timeout because a foreign executable might
// pass the pipe to other processes, so EOF may never come.
func (c *child) hello() error {
	if err := c.out.SetReadDeadline(time.Now().Add(helloTimeout)); err != nil {
		return err
	}
	t, version, err := c.receive(nil)
	if err != nil || t != frameHello {
		return errNoChild
	}
	if string(version) != helloVersion {
		return fmt.Errorf("uses subprocess protocol %q instead of %q: use a binary of the same version", version, helloVersion)
	}
	return c.out.SetReadDeadline(time.Time{})
}

func (c *child) pid() int { return c.process.Pid }

// kill kills the child immediately. The method end cleans up its descendants.
func (c *child) kill() { _ = c.process.Kill() }

// end closes the child's input, which makes it kill its task's processes and exit. If it does not,
// end kills it. The wait is bounded because on an overloaded machine even a killed low-priority
// process can take long to exit, though it runs no more code. end may be called twice.
func (c *child) end() {
	c.in.Close()
	kill := time.AfterFunc(endGrace, c.kill)
	defer kill.Stop()
	lifetime.Within(endGrace+killWait, c.done)
	c.out.Close()
	c.fds.Close()
	if c.files != "" { // a child that was killed has not removed them
		c.removeDirs(c.dir)
	} else {
		c.removeDirs()
	}
}

// removeDirs removes the directory of a child that has ended, and the given ones. The pool tries again when
// it closes.
func (c *child) removeDirs(more ...string) {
	if c.own != "" {
		more = append(more, c.own, sandbox.LayerDir(c.own))
	}
	for _, dir := range more {
		if dir != "" {
			_ = filetree.RemoveAll(dir)
		}
	}
}

// suits reports whether the child has module compiled. A command has no module, and should leave
// such children to the tasks that need them.
func (c *child) suits(module string) bool {
	return module == "" && len(c.modules) == 0 || slices.Contains(c.modules, module)
}

// used records that the child has just used module.
func (c *child) used(module string) {
	if i := slices.Index(c.modules, module); i >= 0 {
		c.modules = slices.Delete(c.modules, i, i+1)
	} else if len(c.modules) >= MaxModules {
		c.modules = slices.Delete(c.modules, 0, 1)
	}
	c.modules = append(c.modules, module)
}

// exitDescription waits for the child to exit and describes how it did.
func (c *child) exitDescription() string {
	<-c.done
	how := "unknown"
	if c.state != nil {
		how = c.state.String()
	}
	first, _, _ := strings.Cut(strings.TrimSpace(string(c.stderr.Bytes())), "\n")
	if first == "" {
		return how
	}
	return how + ": " + first[:min(len(first), 300)]
}

func closeAll(files []*os.File) {
	for _, f := range files {
		if f != nil {
			f.Close()
		}
	}
}
