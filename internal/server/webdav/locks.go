package webdav

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/webdav"
)

const (
	// maxLocks bounds the locks that are held at once.
	maxLocks = 4096
	// maxLock is how long a lock holds, unless it is refreshed: one whose owner is gone
	// must not hold for good.
	maxLock = time.Hour
)

var errManyLocks = errors.New("there are too many locks; wait until some end")

// locks is the library's table of locks, in memory and bounded. They hold among those who
// use this server, not in the mesh.
type locks struct {
	webdav.LockSystem
	mu   sync.Mutex
	ends map[string]time.Time // by token
}

func newLocks() *locks {
	return &locks{LockSystem: webdav.NewMemLS(), ends: map[string]time.Time{}}
}

func (l *locks) Create(now time.Time, details webdav.LockDetails) (string, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.ends) >= maxLocks {
		for token, end := range l.ends {
			if now.After(end) {
				delete(l.ends, token)
			}
		}
	}
	if len(l.ends) >= maxLocks {
		return "", errManyLocks
	}
	token, err := l.LockSystem.Create(now, details)
	if err == nil {
		l.ends[token] = now.Add(maxLock)
	}
	return token, err
}

func (l *locks) Refresh(now time.Time, token string, d time.Duration) (webdav.LockDetails, error) {
	details, err := l.LockSystem.Refresh(now, token, d)
	if err == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.ends[token] = now.Add(maxLock)
	}
	return details, err
}

func (l *locks) Unlock(now time.Time, token string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.ends, token)
	return l.LockSystem.Unlock(now, token)
}

// boundLock has a request ask for a lock that ends.
func boundLock(r *http.Request) {
	text, _, _ := strings.Cut(r.Header.Get("Timeout"), ",")
	seconds, err := strconv.ParseUint(strings.TrimPrefix(strings.TrimSpace(text), "Second-"), 10, 32)
	if err != nil || time.Duration(seconds)*time.Second > maxLock {
		r.Header.Set("Timeout", fmt.Sprintf("Second-%d", int(maxLock.Seconds())))
	}
}
