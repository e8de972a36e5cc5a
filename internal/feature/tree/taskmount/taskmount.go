// Package taskmount serves the directories of the shared tree that a node's commands mount.
//
// Each mount of each command has a treefs.FS of its own, whose root is the mounted directory, so no
// request can name a path outside it. The kernel resolves ".." and symbolic links among the command's
// own paths. Every operation on the tree first checks the roles of the command's submitter.
//
// An operation waits up to protocol.Grace for nodes that are out of reach. After that the run fails as this
// node's fault, so that the command never acts on the error and runs again.
//
// Concurrency: a Server is safe for concurrent use.
package taskmount

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/feature/commands"
	"github.com/meshnode/meshnode/internal/feature/sandbox/tenant"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/tree/mount"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// unmountWait is how long the kernel may take to end a mount whose processes are gone.
const unmountWait = 5 * time.Second

// Server implements commands.Mounter. Every field is required.
type Server struct {
	Tree    treefs.Tree
	Leases  treefs.Leases
	Members func() []api.Admission
	Self    tenant.Tenant // the node, which signs the changes
	IsLocal func(region string) bool
	Log     *slog.Logger
}

// New returns the server of a node; see node.Config.Mounts.
func New(n *node.Node, log *slog.Logger) commands.Mounter {
	isLocal := func(region string) bool {
		return slices.ContainsFunc(n.Regions(), func(r node.Region) bool { return r.Own && r.Name == region })
	}
	return &Server{Tree: n.Tree(), Leases: n.Leases(), Members: n.Admitted, Self: tenant.Of(n.ID(), false), IsLocal: isLocal, Log: log}
}

// Serve implements commands.Mounter.
func (s *Server) Serve(ctx context.Context, r commands.MountRequest) (subprocess.Mount, error) {
	defer r.Device.Close()
	tree := &guard{tree: s.Tree, leases: s.Leases, members: s.Members, owner: r.Owner}
	if err := s.admit(tree, r); err != nil {
		return nil, err
	}
	log := s.Log.With("mount", r.Path)
	files, err := open(tree, r, log)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", commands.ErrCannotMount, err)
	}
	if err := checkRoot(ctx, files); err != nil {
		return nil, errors.Join(err, files.Close())
	}
	ctx, cancel := context.WithCancel(ctx)
	failed := func(err error) {
		r.Failed(subprocess.Errorf(protocol.FailHost, "the command could not use mesh:%s: %v", r.Path, err))
	}
	device, err := mount.ServeDevice(ctx, r.Device, files, failed, log)
	if err != nil {
		cancel()
		return nil, errors.Join(err, files.Close())
	}
	return &served{path: r.Path, files: files, log: log, ctx: ctx, cancel: cancel, device: device}, nil
}

// admit checks that both the owner and this node may use the directory as asked.
func (s *Server) admit(tree *guard, r commands.MountRequest) error {
	if r.Region != "" && !s.IsLocal(r.Region) {
		return fmt.Errorf("%w: it is in another region, which has its own tree", commands.ErrCannotMount)
	}
	if r.Writable {
		if err := tree.mayWrite(); err != nil {
			return err
		}
		if role := protocol.SpaceFiles.Writer(); s.Self.Check(s.Members(), role) != nil {
			return fmt.Errorf("%w: its membership lacks the role %s, which a mount with :rw needs", commands.ErrCannotMount, role)
		}
	}
	return nil
}

// checkRoot checks that the mounted directory exists.
func checkRoot(ctx context.Context, files *treefs.FS) error {
	info, err := files.Refresh(ctx, "/")
	if errors.Is(err, api.ErrNotFolder) || err == nil && info.Kind != api.KindFolder {
		return fmt.Errorf("it is no longer a directory: %w", fs.ErrNotExist)
	}
	return err
}

// open returns the file system of a mount. Its spool files have the same limit as a task's directory.
func open(tree *guard, r commands.MountRequest, log *slog.Logger) (*treefs.FS, error) {
	if err := os.MkdirAll(r.Scratch, 0o700); err != nil {
		return nil, err
	}
	limit := r.Disk
	if space, err := disk.SpaceOf(r.Scratch); limit == 0 && err == nil {
		limit = space.Free / 2
	}
	return treefs.New(tree, treefs.Options{
		Root: r.Path, ReadOnly: !r.Writable, Leases: tree, Log: log, SpoolDir: r.Scratch, SpoolLimit: limit,
		Grace:      protocol.Grace,
		SaveFailed: func(path string, err error) { r.Failed(unsaved(path, err)) },
	})
}

// unsaved returns the failure of a run whose writes are lost. Another node may be able to save them.
func unsaved(path string, err error) error {
	if named, ok := errors.AsType[*fs.PathError](err); ok {
		err = named.Err
	}
	kind := protocol.FailHost
	if errors.Is(err, fs.ErrPermission) {
		kind = protocol.FailLoad
	}
	return subprocess.Errorf(kind, "what the command wrote to mesh:%s could not be saved: %v", path, err)
}

// served implements subprocess.Mount.
type served struct {
	path   string
	files  *treefs.FS
	log    *slog.Logger
	ctx    context.Context // of its requests
	cancel context.CancelFunc
	device *mount.Device
}

func (m *served) Save() error {
	m.device.WriteBack()
	if err := m.files.Save(m.ctx); err != nil {
		return unsaved(m.path, err)
	}
	return nil
}

func (m *served) Settle() error {
	if err := m.files.Settle(m.ctx); err != nil {
		return unsaved(m.path, err)
	}
	return nil
}

func (m *served) Close() {
	m.cancel()
	if !lifetime.Within(unmountWait, m.device.Unmounted) {
		m.log.Warn("a process outside the task still uses its mount, and gets errors until it lets go")
	}
	if err := m.files.Close(); err != nil {
		m.log.Warn("failed to remove the spool files of a mount", "error", err)
	}
}
