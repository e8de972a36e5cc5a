package taskmount

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/sandbox/tenant"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
	"github.com/meshnode/meshnode/protocol"
)

// guard is the tree and its leases as one submitter may use them. It embeds neither, so that a new
// method cannot bypass the check.
type guard struct {
	tree    treefs.Tree
	leases  treefs.Leases
	members func() []api.Admission
	owner   tenant.Tenant
}

// check fails with fs.ErrPermission if the owner has been removed or lacks a role.
func (g *guard) check(role string) error {
	if err := g.owner.Check(g.members(), role); err != nil {
		return fmt.Errorf("%w: %w", fs.ErrPermission, err)
	}
	return nil
}

func (g *guard) mayRead() error  { return g.check("") }
func (g *guard) mayWrite() error { return g.check(protocol.SpaceFiles.Writer()) }

// change calls do if the owner may write.
func (g *guard) change(do func() error) error {
	if err := g.mayWrite(); err != nil {
		return err
	}
	return do()
}

func (g *guard) Stat(ctx context.Context, path string) (api.FileInfo, error) {
	if err := g.mayRead(); err != nil {
		return api.FileInfo{}, err
	}
	return g.tree.Stat(ctx, path)
}

func (g *guard) List(ctx context.Context, path string) ([]api.FileInfo, error) {
	if err := g.mayRead(); err != nil {
		return nil, err
	}
	return g.tree.List(ctx, path)
}

func (g *guard) Read(ctx context.Context, info api.FileInfo, offset, length int64, w io.Writer) error {
	if err := g.mayRead(); err != nil {
		return err
	}
	return g.tree.Read(ctx, info, offset, length, w)
}

func (g *guard) Mkdir(ctx context.Context, path string, mode fs.FileMode, parents bool) error {
	return g.change(func() error { return g.tree.Mkdir(ctx, path, mode, parents) })
}

func (g *guard) Symlink(ctx context.Context, target, path string) error {
	return g.change(func() error { return g.tree.Symlink(ctx, target, path) })
}

func (g *guard) SetAttributes(ctx context.Context, path string, mode *fs.FileMode, modTime *time.Time) error {
	return g.change(func() error { return g.tree.SetAttributes(ctx, path, mode, modTime) })
}

func (g *guard) Remove(ctx context.Context, path string, all bool) error {
	return g.change(func() error { return g.tree.Remove(ctx, path, all) })
}

func (g *guard) Rename(ctx context.Context, from, to string) error {
	return g.change(func() error { return g.tree.Rename(ctx, from, to) })
}

func (g *guard) CopyNew(ctx context.Context, from, to string, move bool) error {
	return g.change(func() error { return g.tree.CopyNew(ctx, from, to, move) })
}

func (g *guard) Write(ctx context.Context, info api.FileInfo, r io.Reader) (api.FileInfo, error) {
	if err := g.mayWrite(); err != nil {
		return api.FileInfo{}, err
	}
	return g.tree.Write(ctx, info, r)
}

// WriteHere also waits for the copies. A task that is done never runs again, so the files that it has
// closed must survive its node.
func (g *guard) WriteHere(ctx context.Context, info api.FileInfo, r io.Reader) (api.FileInfo, error) {
	if err := g.mayWrite(); err != nil {
		return api.FileInfo{}, err
	}
	saved, err := g.tree.WriteHere(ctx, info, r)
	if err != nil {
		return saved, err
	}
	return saved, g.tree.Copied(ctx, saved.CID)
}

func (g *guard) Copied(ctx context.Context, root protocol.CID) error { return g.tree.Copied(ctx, root) }

// Lock and Retain let even a removed member give back what it holds.

func (g *guard) Lock(ctx context.Context, q api.LockRequest) (bool, error) {
	if err := g.mayWrite(); err != nil && q.Op != api.LockRelease {
		return false, fmt.Errorf("%w: %w", api.ErrInput, err) // as for a node without the role
	}
	return g.leases.Lock(ctx, q)
}

func (g *guard) Retain(ctx context.Context, q api.Retention) error {
	if err := g.mayRead(); err != nil && len(q.Roots) > 0 {
		return err
	}
	return g.leases.Retain(ctx, q)
}
