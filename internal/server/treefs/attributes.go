package treefs

import (
	"context"
	"errors"
	"io/fs"
	"sync"
	"time"

	"github.com/meshnode/meshnode/node"
)

const (
	// Remember is how long what is under a name is taken for what was last seen there:
	// one command asks for the same name several times.
	Remember = time.Second
	// maxKnown bounds the names that are remembered.
	maxKnown = 1 << 14
)

// attributes remembers what is under names, and under which there is nothing. The zero
// value is ready.
type attributes struct {
	mu    sync.Mutex
	names map[string]known
	// changes counts what was changed here. What was asked of a name before it was
	// changed is not remembered: changed says when that was, and floor when any was
	// that it does not tell of.
	changes, floor uint64
	changed        map[string]uint64
}

type known struct {
	info  node.FileInfo
	there bool
	until time.Time
}

// stat is what a tree has under a path. It fails with fs.ErrNotExist.
func (a *attributes) stat(ctx context.Context, tree Names, full string) (node.FileInfo, error) {
	a.mu.Lock()
	k, ok := a.names[full]
	before := a.changes
	a.mu.Unlock()
	if !ok || time.Now().After(k.until) {
		info, err := tree.Stat(ctx, full)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return info, err
		}
		k = known{info: info, there: err == nil}
		a.learn(before, full, k)
	}
	if !k.there {
		return node.FileInfo{}, &fs.PathError{Op: "stat", Path: full, Err: fs.ErrNotExist}
	}
	return k.info, nil
}

// now is to be asked before the tree is, and passed to learn.
func (a *attributes) now() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.changes
}

// learn remembers what the tree said of a path.
func (a *attributes) learn(asked uint64, full string, k known) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.holds(asked, full) {
		return
	}
	if len(a.names) >= maxKnown || a.names == nil {
		a.names = map[string]known{}
	}
	k.until = time.Now().Add(Remember)
	a.names[full] = k
}

// still reports whether a name was not changed here since now was asked.
func (a *attributes) still(asked uint64, full string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.holds(asked, full)
}

func (a *attributes) holds(asked uint64, full string) bool {
	return a.floor <= asked && a.changed[full] <= asked
}

// forget is told of a change here: of one name, or of many with "".
func (a *attributes) forget(full string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.changes++
	if full == "" {
		a.names = nil
	}
	if full == "" || a.changed == nil || len(a.changed) >= maxKnown {
		a.changed, a.floor = map[string]uint64{}, a.changes
	}
	a.changed[full] = a.changes
	delete(a.names, full)
}
