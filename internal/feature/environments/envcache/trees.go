package envcache

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxBuilds bounds the attempts to make a tree from files that a task is writing to.
	maxBuilds = 3
	// readOnlyRest is the time between two checks of a tree that no task can change.
	readOnlyRest = 2 * time.Second
	// maxRemembered limits the idle trees whose checks are remembered. The others are read again.
	maxRemembered = 4096
)

// OpenFunc returns a source for some file sets, whose blocks the store keeps until release is called.
type OpenFunc func(context.Context, []protocol.CID) (_ fileset.Source, release func())

// Trees makes the entries that consist of file sets, and checks them before each use. Only the node has one.
//
// A tree is intact if its content has the digest that was recorded when it was made. Trees reads all of it
// unless its stamps are those of an earlier check in this process. So nothing is flushed, and neither a power
// failure nor a task that has written to the tree goes unnoticed.
//
// A tree is never changed or removed under a task. While a damaged one is in use, others get a further generation.
type Trees struct {
	cache Cache
	open  OpenFunc

	mu     sync.Mutex
	states map[entry]*treeState
}

// treeState is what this process knows about a tree.
type treeState struct {
	users int // guarded by Trees.mu

	turn    lifetime.Turn // guards the rest, and the making of the tree
	stamps  string        // at the last check
	checked time.Time     // when that began
	intact  bool          // its result
}

// NewTrees returns the Trees of a node, whose directory must be an absolute path without links.
func NewTrees(nodeDir string, open OpenFunc) *Trees {
	return &Trees{cache: In(nodeDir), open: open, states: map[entry]*treeState{}}
}

// Tree is a tree that stays in the cache until it is closed.
type Tree struct {
	Held
	// Foreign names the files that Recipe.Foreign has left out, if this call has made the tree.
	Foreign []string
}

// Provide returns a tree for a tenant's tasks, or for unconfined ones if sandbox is "". If the cache lacks it
// and the recipe has only an alias, Provide fails with api.ErrNotFound.
func (t *Trees) Provide(ctx context.Context, sandbox string, r Recipe, progress api.Progress) (*Tree, error) {
	if len(r.Sets()) > protocol.MaxContent {
		return nil, fmt.Errorf("%w: it has more than %d file sets", ErrInvalid, protocol.MaxContent)
	}
	for generation, builds := 0, 1; ; {
		tree, err := t.provide(ctx, entry{sandbox: sandbox, name: r.digest(generation), tree: true}, &r, progress)
		switch {
		case errors.Is(err, ErrInUse): // by a running task, of which there are only so many
			generation++
		case errors.Is(err, errTouched) && builds < maxBuilds:
			builds++
		default:
			return tree, err
		}
	}
}

func (t *Trees) provide(ctx context.Context, e entry, r *Recipe, progress api.Progress) (*Tree, error) {
	asked := time.Now()
	state, leave := t.enter(e)
	defer leave()
	release, err := state.turn.Take(ctx)
	if err != nil {
		return nil, err
	}
	defer release()

	path := t.cache.pathOf(e)
	if lock := use(path); lock != nil {
		if state.check(ctx, path, e.sandbox != "", asked) {
			return &Tree{Dir: filepath.Join(path, filesName), lock: lock}, nil
		}
		lock.Close()
	}
	if err := ctx.Err(); err != nil { // the check is incomplete
		return nil, err
	}
	if err := removeEntry(path); err != nil {
		return nil, err
	}
	if r.Alias != "" && len(r.Sets()) == 0 {
		return nil, fmt.Errorf("%w: the cache lacks %s", api.ErrNotFound, r.Alias)
	}
	return t.make(ctx, e, state, r, progress)
}

// enter returns the state of a tree, which is the same for all callers until they leave.
func (t *Trees) enter(e entry) (state *treeState, leave func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.states[e] == nil {
		t.makeRoomForState()
		t.states[e] = &treeState{}
	}
	state = t.states[e]
	state.users++
	return state, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		state.users--
	}
}

// makeRoomForState forgets idle trees beyond the limit. The caller holds mu.
func (t *Trees) makeRoomForState() {
	for e, state := range t.states {
		if len(t.states) < maxRemembered {
			return
		}
		if state.users == 0 {
			delete(t.states, e)
		}
	}
}

// check reports whether the tree in an entry has been intact at some time since asked.
func (s *treeState) check(ctx context.Context, path string, readOnly bool, asked time.Time) bool {
	began := time.Now()
	if s.checked.After(asked) || readOnly && began.Sub(s.checked) < readOnlyRest {
		return s.intact
	}
	dir := filepath.Join(path, filesName)
	found, err := takeSurvey(dir)
	if err != nil {
		return false
	}

	stamps := found.stamps()
	showsWrites := readOnly || filetree.TimesShowWrites(dir)
	if stamps != s.stamps || !showsWrites {
		content, err := found.content(func(e filetree.Entry) (protocol.CID, error) { return identify(ctx, filepath.Join(dir, e.Name)) })
		if err != nil {
			return false
		}
		s.intact = content == readDescription(path).Content
	}
	s.stamps, s.checked = stamps, began
	return s.intact
}

func (t *Trees) make(ctx context.Context, e entry, state *treeState, r *Recipe, progress api.Progress) (*Tree, error) {
	source, release := t.open(ctx, r.Sets())
	defer release()
	path := t.cache.pathOf(e)
	b := &builder{
		cache: t.cache, pool: t.cache.pool(e.sandbox != ""), recipe: r, source: source, progress: progress,
		final: filepath.Join(path, filesName),
	}

	var stamps string
	lock, err := obtain(path, func(entry string) (err error) {
		b.dir = filepath.Join(entry, filesName)
		b.pooled = map[string]version{}
		b.description = description{Name: protocol.Cut(r.Name, maxLabel), Version: protocol.Cut(r.Version, maxLabel)}
		if b.pool.readOnly {
			b.description.Sets = r.Sets()
		}
		if stamps, err = b.build(ctx); err != nil {
			return err
		}
		return b.description.write(entry)
	})
	if err != nil {
		t.cache.sweepPools()
		return nil, explainFolding(err)
	}

	state.stamps, state.checked, state.intact = stamps, time.Time{}, true
	_ = t.cache.Trim() // the next tree tries again
	return &Tree{Dir: b.final, lock: lock, Foreign: b.description.Foreign}, nil
}

// explainFolding explains why a name exists, although a layout has each only once.
func explainFolding(err error) error {
	if errors.Is(err, os.ErrExist) {
		return fmt.Errorf("it has two names that this node's disk does not tell apart: %w", err)
	}
	return err
}
