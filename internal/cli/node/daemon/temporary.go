package daemon

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/machine"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/node"
)

// A temporary node is a detached node that serves one command. Its standard input is a pipe from that
// command, which closes however the command ends, even by SIGKILL. The node then stops and removes its
// directory. If the node dies first, the command removes the directory.

const (
	// temporaryVariable makes this program a temporary node. Its value is the directory to create.
	temporaryVariable = "MESHNODE_TEMPORARY_NODE"
	// diskTemp is preferred to /tmp, which is often a small file system in memory.
	diskTemp = "/var/tmp"
	// fullPoll is how often the command checks that the node has room.
	fullPoll = time.Second
)

// Temporary is a node on loopback that no other node can join, and that runs native commands.
type Temporary struct {
	root     string
	lifeline io.Closer
	process  *detached
}

// StartTemporary starts a node with the given number of slots, and returns once it is ready. The
// caller must close it.
func StartTemporary(ctx context.Context, slots int) (*Temporary, error) {
	parent := os.TempDir()
	if os.Getenv("TMPDIR") == "" && machine.Writable(diskTemp) == nil {
		parent = diskTemp
	}
	root, err := filepath.Abs(filepath.Join(parent, "meshnode-"+rand.Text()[:10]))
	if err != nil {
		return nil, err
	}
	t := &Temporary{root: root}
	cmd, err := selfCommand("temporary-node", strconv.Itoa(slots))
	if err != nil {
		return nil, err
	}
	cmd.Env = append(cmd.Env, temporaryVariable+"="+root, "TMPDIR="+t.Scratch())
	if t.lifeline, err = cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if t.process, err = detach(ctx, cmd, DefaultStartTimeout); err != nil {
		if exit := new(exec.ExitError); errors.As(err, &exit) && exit.Exited() {
			return nil, errors.New("cannot start a temporary node in " + parent) // it has printed why
		}
		return nil, errors.Join(fmt.Errorf("starting a temporary node: %w", err), filetree.RemoveAll(root))
	}
	return t, nil
}

// Root returns the directory that holds all of the node's files.
func (t *Temporary) Root() string { return t.root }

// Dir returns the node's directory, for connecting to it.
func (t *Temporary) Dir() string { return filepath.Join(t.root, "node") }

// Scratch returns a directory for other files that should be removed with the node.
func (t *Temporary) Scratch() string { return filepath.Join(t.root, "tmp") }

// UntilFull returns a context that is canceled when the node runs out of space. A job would otherwise
// wait for another node with room, and none can join.
func (t *Temporary) UntilFull(ctx context.Context) context.Context {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		c, err := localapi.Dial(t.Dir())
		if err != nil {
			return // the command finds that the node is gone
		}
		defer c.Close()
		for lifetime.Sleep(ctx, fullPoll) {
			if st, err := c.Status(ctx); err == nil && st.Full != "" {
				cancel(cause.Reword(node.ErrDiskFull, "the temporary node is out of space: "+st.Full))
			}
		}
	}()
	return ctx
}

// Close stops the node and its tasks, and removes its files.
func (t *Temporary) Close() error {
	_ = t.lifeline.Close() // fails if the node has exited
	t.process.await(shutdownTimeout)
	if err := filetree.RemoveAll(t.root); err != nil {
		return fmt.Errorf("removing the temporary node: %w", err)
	}
	return nil
}

// IsTemporary reports whether StartTemporary started this process, which must then call ServeTemporary.
func IsTemporary() bool { return os.Getenv(temporaryVariable) != "" && len(os.Args) == 3 }

// ServeTemporary runs a temporary node until ctx is done or the command that started it has ended.
func ServeTemporary(ctx context.Context) error {
	t := &Temporary{root: os.Getenv(temporaryVariable)}
	_ = os.Unsetenv(temporaryVariable) // cannot fail for a valid name
	slots, err := strconv.Atoi(os.Args[2])
	if err != nil {
		return err
	}
	if err := os.Mkdir(t.root, 0o700); err != nil { // so this process removes only what it has created
		return err
	}
	defer filetree.RemoveAll(t.root)
	if err := os.Mkdir(t.Scratch(), 0o700); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		cancel()
	}()
	return Run(ctx, config.Home{Dir: t.Dir()}, &Options{
		Config: node.Config{
			Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoNAT: true, NoRelay: true, Slots: slots, AllowExec: true,
		},
		LogLevel: slog.LevelWarn, LogFile: filepath.Join(t.root, LogName), Ready: ReadyPipe(),
	}, io.Discard)
}
