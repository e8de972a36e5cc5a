package commands

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/sandbox/tenant"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// Mounter serves directories of the shared tree to commands. It must be safe for concurrent use.
type Mounter interface {
	// Serve is like subprocess.ServeMount. It fails with fs.ErrNotExist if the tree has no such
	// directory, with fs.ErrPermission if the owner may not use it, and with ErrCannotMount.
	Serve(ctx context.Context, r MountRequest) (subprocess.Mount, error)
}

// ErrCannotMount means that this node cannot serve a mount, but another may.
var ErrCannotMount = errors.New("this node cannot serve the mount")

// MountRequest asks for one mount of one command.
type MountRequest struct {
	protocol.Mount
	Owner  tenant.Tenant // whose roles apply
	Region string        // whose tree is meant; "" means this node's
	Device *os.File
	Failed func(error)
	// Scratch is the directory for files that are being written, and Disk is as in Config.
	Scratch string
	Disk    int64
}

// mountsFor returns the mounts of the commands that run for owner.
func (h *Host) mountsFor(owner tenant.Tenant, region string, mounts []protocol.Mount) command.Mounts {
	if len(mounts) == 0 {
		return command.Mounts{}
	}
	serve := func(ctx context.Context, index int, device *os.File, failed func(error)) (subprocess.Mount, error) {
		if h.Mounter == nil || index < 0 || index >= len(mounts) {
			return nil, errors.Join(ErrCannotMount, device.Close())
		}
		m := mounts[index]
		served, err := h.Mounter.Serve(ctx, MountRequest{
			Mount: m, Owner: owner, Region: region, Device: device, Failed: failed, Scratch: h.Scripts.Scratch, Disk: h.Disk,
		})
		if err != nil {
			return nil, mountError(m, err)
		}
		return served, nil
	}
	return command.Mounts{List: mounts, Serve: serve}
}

// mountError says whether another run could do better.
func mountError(m protocol.Mount, err error) *subprocess.Error {
	failed := &subprocess.Error{Kind: protocol.FailHost, Text: fmt.Sprintf("mounting mesh:%s: %v", m.Path, err)}
	switch {
	case errors.Is(err, api.ErrUnreachable):
	case errors.Is(err, ErrCannotMount):
		failed.Code = protocol.Unavailable
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrPermission):
		failed.Kind = protocol.FailLoad
	}
	return failed
}

// mounts returns the mounts of the task's commands.
func (c *commandLaunch) mounts() command.Mounts {
	m := c.manifest
	return c.host.mountsFor(c.owner, m.Region, m.Require.Mounts)
}
