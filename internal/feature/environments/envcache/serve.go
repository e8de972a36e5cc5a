package envcache

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/sandbox/tenant"
)

// Serve provides a tree that a running task has asked for, in the cache of the request's tenant. The task then
// locks it itself; see Lock.
func (t *Trees) Serve(ctx context.Context, tenants *tenant.Set, q api.CachedFiles, progress api.Progress) (dir string, err error) {
	if q.Key == "" || slices.Contains(q.Sets, "") {
		return "", fmt.Errorf("%w: the key and the CIDs must not be empty", api.ErrInput)
	}
	r := Recipe{Name: q.Name, Version: q.Version, Alias: q.Key}
	if q.Relocate {
		r.Installation = q.Sets
	} else {
		r.Plain = q.Sets
	}
	sandbox := ""
	if asker, confined := tenant.FromContext(ctx); confined {
		sandbox = tenants.NameOf(asker)
	}
	if progress == nil {
		progress = func(int64, int64) {}
	}

	tree, err := t.Provide(ctx, sandbox, r, progress)
	if errors.Is(err, ErrInvalid) {
		return "", fmt.Errorf("%w: %w", api.ErrInput, err)
	}
	if err != nil {
		return "", err
	}
	tree.Close()
	return tree.Dir, nil
}

// Lock keeps a directory that Serve has returned in the cache until the file is closed.
func Lock(dir string) (*os.File, error) {
	if lock := use(filepath.Dir(dir)); lock != nil {
		return lock, nil
	}
	return nil, errors.New("the node has removed it from its cache")
}
