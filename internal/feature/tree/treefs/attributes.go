package treefs

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
)

const (
	// AttributeTTL is how long attributes are cached. One command often asks for them several times.
	AttributeTTL = time.Second
	// maxCachedPaths limits the cached paths.
	maxCachedPaths = 1 << 14
)

// attributeCache caches the attributes of paths that exist. The zero value is ready to use.
type attributeCache struct {
	mu    sync.Mutex
	names map[string]cachedInfo
	// changes counts local changes. An answer is not cached if its path changed after the request
	// began: changed has the count at each path's last change, and floor covers all other paths.
	changes, floor uint64
	changed        map[string]uint64
}

type cachedInfo struct {
	info  api.FileInfo
	until time.Time
}

// stat returns the attributes of a path from the cache or the tree.
func (a *attributeCache) stat(ctx context.Context, tree Names, full string) (api.FileInfo, error) {
	a.mu.Lock()
	k := a.names[full]
	a.mu.Unlock()
	if time.Now().Before(k.until) {
		return k.info, nil
	}
	return a.fetch(ctx, tree, full)
}

// fetch returns the attributes of a path from the tree, and updates the cache.
func (a *attributeCache) fetch(ctx context.Context, tree Names, full string) (api.FileInfo, error) {
	asked := a.token()
	info, err := tree.Stat(ctx, full)
	switch {
	case err == nil:
		a.store(asked, info)
		return info, nil
	case errors.Is(err, fs.ErrNotExist):
		a.mu.Lock()
		defer a.mu.Unlock()
		delete(a.names, full)
	}
	return api.FileInfo{}, err
}

// token returns a token to take before a request to the tree, for store and unchanged.
func (a *attributeCache) token() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.changes
}

// store caches an answer of the tree.
func (a *attributeCache) store(asked uint64, info api.FileInfo) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.unchangedLocked(asked, info.Path) {
		return
	}
	if len(a.names) >= maxCachedPaths || a.names == nil {
		a.names = map[string]cachedInfo{}
	}
	a.names[info.Path] = cachedInfo{info, time.Now().Add(AttributeTTL)}
}

// unchanged reports whether a path has had no local change since the token was taken.
func (a *attributeCache) unchanged(asked uint64, full string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.unchangedLocked(asked, full)
}

func (a *attributeCache) unchangedLocked(asked uint64, full string) bool {
	return a.floor <= asked && a.changed[full] <= asked
}

// invalidate records a local change to a path, which may also have changed its directory's time. The
// empty string stands for all paths.
func (a *attributeCache) invalidate(full string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.changes++
	if full == "" {
		a.names = nil
	}
	if full == "" || a.changed == nil || len(a.changed) >= maxCachedPaths {
		a.changed, a.floor = map[string]uint64{}, a.changes
	}
	for _, name := range []string{full, path.Dir(full)} {
		a.changed[name] = a.changes
		delete(a.names, name)
	}
}
