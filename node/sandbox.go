package node

import (
	"fmt"

	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/sandbox/tenant"
)

// Sandbox configures the confinement of native commands. With the zero value, a command can read the
// system's directories and the programs in PATH, and write only to directories of its own.
type Sandbox struct {
	Read    []string // more files and directories that commands may read
	Write   []string // more files and directories that commands may read and write
	Network bool     // jobs that ask for the network may use it
}

// Errors of New for a Config with a Sandbox.
var (
	ErrNoSandbox   = sandbox.ErrUnsupported // the system cannot confine commands
	ErrSandboxPath = sandbox.ErrPath        // a path in Read or Write is missing or is not allowed
)

func (fs *featureSet) openSandbox() (err error) {
	s := fs.cfg.Sandbox
	if s == nil {
		if fs.cfg.AllowExec {
			fs.tenants, err = tenant.NewUnconfined(fs.cfg.Dir)
		}
		return err
	}
	if fs.cfg.AllowExec {
		return fmt.Errorf("%w: a node runs commands either with a sandbox or without one, so set only one of Sandbox and AllowExec", ErrInput)
	}
	fs.tenants, err = tenant.New(sandbox.Config{Read: s.Read, Write: s.Write, Network: s.Network, NodeDir: fs.cfg.Dir})
	return err
}

// Tenants returns the members whose commands this node runs, or nil if it runs no commands. It is
// for the module's own socket server.
func (n *Node) Tenants() *tenant.Set { return n.features.tenants }
