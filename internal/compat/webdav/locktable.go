package webdav

import (
	"crypto/rand"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
	"github.com/meshnode/meshnode/internal/server/loopback"
	"github.com/meshnode/meshnode/protocol"
)

// maxLocks limits the locks that are held at once.
const maxLocks = 4096

// davLock is a WebDAV write lock.
type davLock struct {
	token   string
	root    string
	deep    bool // covers everything below root
	shared  bool
	owner   string // XML
	timeout time.Duration
	expires time.Time
	base    protocol.CID // latest content of root that the lock's holder is known to have seen
}

func (l *davLock) covers(name string) bool {
	return name == l.root || l.deep && treefs.Within(l.root, name)
}

// lockTable holds the locks of one server in memory. They do not bind other servers or mounts.
type lockTable struct {
	mu    sync.Mutex
	locks map[string]*davLock // by token
}

func newLockTable() *lockTable { return &lockTable{locks: map[string]*davLock{}} }

// live drops expired locks and returns the rest. The caller holds t.mu.
func (t *lockTable) live() map[string]*davLock {
	now := time.Now()
	maps.DeleteFunc(t.locks, func(_ string, l *davLock) bool { return now.After(l.expires) })
	return t.locks
}

// create grants a lock and returns it with its token.
func (t *lockTable) create(l davLock) (davLock, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, held := range t.live() {
		overlap := held.covers(l.root) || l.covers(held.root)
		bothShared := held.shared && l.shared
		if overlap && !bothShared {
			return l, errLocked
		}
	}
	if len(t.locks) >= maxLocks {
		return l, loopback.Errorf(http.StatusServiceUnavailable, "the limit of %d locks is reached; try again", maxLocks)
	}
	l.token = newToken()
	l.expires = time.Now().Add(l.timeout)
	t.locks[l.token] = new(l)
	return l, nil
}

// newToken returns a URI that contains a random UUID.
func newToken() string {
	var b [16]byte
	rand.Read(b[:])
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return fmt.Sprintf("urn:uuid:%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

// refresh extends the first of the named locks that covers a resource.
func (t *lockTable) refresh(name string, tokens []string, timeout time.Duration) (davLock, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	live := t.live()
	for _, token := range tokens {
		if l := live[token]; l != nil && l.covers(name) {
			l.timeout = timeout
			l.expires = time.Now().Add(timeout)
			return *l, nil
		}
	}
	return davLock{}, errPrecondition
}

// release removes a lock, and reports whether it existed and covered the resource.
func (t *lockTable) release(name, token string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.live()[token]
	if l == nil || !l.covers(name) {
		return false
	}
	delete(t.locks, token)
	return true
}

// removed drops the locks of a resource that no longer exists, and of everything below it.
func (t *lockTable) removed(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.locks, func(_ string, l *davLock) bool { return treefs.Within(name, l.root) })
}

// matching returns copies of the live locks that satisfy a predicate.
func (t *lockTable) matching(match func(*davLock) bool) []davLock {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []davLock
	for _, l := range t.live() {
		if match(l) {
			out = append(out, *l)
		}
	}
	return out
}

func (t *lockTable) covering(name string) []davLock {
	return t.matching(func(l *davLock) bool { return l.covers(name) })
}

// tokenCovers reports whether the lock with the given token covers any of the resources.
func (t *lockTable) tokenCovers(token string, names []string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.locks[token]
	return l != nil && !time.Now().After(l.expires) && slices.ContainsFunc(names, l.covers)
}

// mayWrite fails with errLocked unless the tokens permit modifying a resource, or creating it,
// which also modifies its parent.
func (t *lockTable) mayWrite(name string, exists bool, tokens []string) error {
	if !t.permits(name, tokens) || !exists && !t.permits(path.Dir(name), tokens) {
		return errLocked
	}
	return nil
}

// mayRemove fails with errLocked unless the tokens permit removing a resource and its members.
func (t *lockTable) mayRemove(name string, tokens []string) error {
	for _, l := range t.matching(func(l *davLock) bool { return treefs.Within(name, l.root) }) {
		if !t.permits(l.root, tokens) {
			return errLocked
		}
	}
	return t.mayWrite(name, false, tokens)
}

// permits reports whether a resource is unlocked or one of its locks is among the tokens.
func (t *lockTable) permits(name string, tokens []string) bool {
	locks := t.covering(name)
	return len(locks) == 0 || slices.ContainsFunc(locks, func(l davLock) bool { return slices.Contains(tokens, l.token) })
}

// base returns the version that an upload to a locked file began from, or nil if the file has no
// lock of its own. The tree then keeps an edit that was made meanwhile through another node.
func (t *lockTable) base(name string) *api.Base {
	locks := t.matching(func(l *davLock) bool { return l.root == name })
	if len(locks) == 0 {
		return nil
	}
	return &api.Base{CID: locks[0].base}
}

// setBase records that the holder of a file's lock has written the given content.
func (t *lockTable) setBase(name string, content protocol.CID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, l := range t.locks {
		if l.root == name {
			l.base = content
		}
	}
}
