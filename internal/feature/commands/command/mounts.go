package command

import (
	"errors"
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/tree/fusemount"
	"github.com/meshnode/meshnode/protocol"
)

// Mounts shows directories of the shared tree to each command. They are attached only below the command's
// root directory. Whatever measures, captures or removes the task's directory therefore never enters one.
type Mounts struct {
	List  []protocol.Mount
	Serve subprocess.ServeMount `cbor:"-"`
}

// ProbeMounts returns why the commands of this system cannot have mounts, and what would allow them, or nil.
func ProbeMounts(confined bool) error {
	noFUSE := fusemount.Probe()
	if noFUSE == nil && !confined {
		return nil
	}
	layers, err := sandbox.Probe()
	if err == nil && !layers.Namespaces {
		err = errors.New("it needs namespaces, but " + layers.NoNamespaces)
	}
	if noFUSE != nil && err != nil {
		return fmt.Errorf("%w. Also, %w", noFUSE, err)
	}
	return errors.Join(noFUSE, err)
}

// openMounts has the node serve the mounts of the next command, and adds them to its layout. It waits for the
// node, so the caller must not hold handler.mu.
func (t *task) openMounts() error {
	for i, m := range t.Mounts.List {
		fuse, err := fusemount.New(m.Writable)
		if err != nil {
			return fmt.Errorf("mounting mesh:%s: %w", m.Path, err)
		}
		t.mounted = append(t.mounted, fuse)
		t.Mount(i, fuse.Device)
		if t.Stopped() {
			return subprocess.ErrStopped
		}
		t.layout.AddTree(m.Target, fuse.Tree, !m.Writable)
	}
	return nil
}

// settleMounts waits until the node has saved what the command wrote, after its processes have exited.
func (c *process) settleMounts(succeeded bool) {
	if len(c.t.mounted) == 0 {
		return
	}
	c.t.SettleMounts()
	if succeeded && c.t.Stopped() && c.killed.Kind == "" { // a script's report is shown even then
		c.killed = subprocess.Failure(protocol.FailHost, "the node stopped it, and what it wrote to its mounts may not be saved")
	}
}

// closeMounts ends the mounts of a command whose root directory is gone.
func (t *task) closeMounts() {
	for _, m := range t.mounted {
		m.Close()
	}
	t.mounted = nil
}

// places returns the mounts as places without files.
func (m Mounts) places() (places []shellcmd.Place) {
	for _, mount := range m.List {
		places = append(places, shellcmd.Place{Path: mount.Target})
	}
	return places
}

// contain reports whether an absolute path is in one of the mounts.
func (m Mounts) contain(path string) bool {
	return slices.ContainsFunc(m.List, func(mount protocol.Mount) bool {
		_, inside := shellcmd.Below(path, mount.Target)
		return inside
	})
}
