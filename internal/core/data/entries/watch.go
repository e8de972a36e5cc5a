package entries

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxChanges bounds the changes that a node remembers for watchers.
	maxChanges = 4096
	// watchWait is how long a watch waits for a change before it returns an empty answer.
	watchWait = 20 * time.Second
	// maxWatches bounds the concurrent watches, each of which holds an RPC open.
	maxWatches = 64
)

var errTooManyWatches = errors.New("too many watches are open on this node")

// changeLog is a numbered log of the names that changed recently on this node.
type changeLog struct {
	mu    sync.Mutex
	names []protocol.EntryName // oldest first
	upTo  uint64               // sequence number of the last change
	wake  lifetime.Broadcast
}

func (c *changeLog) add(name protocol.EntryName) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.names) >= 2*maxChanges {
		c.names = append([]protocol.EntryName(nil), c.names[len(c.names)-maxChanges:]...)
	}
	c.names = append(c.names, name)
	c.upTo++
	c.wake.Notify()
}

// since returns the distinct names under a prefix that changed after mark, the mark for the next
// call, and a channel that the next change closes. Known is false if the log cannot answer, and the
// watcher must list the prefix instead.
func (c *changeLog) since(space protocol.Space, prefix string, mark uint64) (names []protocol.EntryName, upTo uint64, wake <-chan struct{}, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if mark > c.upTo || c.upTo-mark > uint64(len(c.names)) {
		return nil, c.upTo, c.wake.Next(), false
	}
	seen := map[protocol.EntryName]bool{}
	for _, name := range c.names[len(c.names)-int(c.upTo-mark):] {
		if name.Space == space && strings.HasPrefix(name.Key, prefix) && !seen[name] {
			seen[name] = true
			names = append(names, name)
		}
		if len(names) == protocol.MaxEntries { // too many for one answer
			return nil, c.upTo, c.wake.Next(), false
		}
	}
	return names, c.upTo, c.wake.Next(), true
}

// watch waits for changes under a prefix, and returns the changed entries.
func (srv *server) watch(ctx context.Context, from peer.ID, w *protocol.Watch) (*protocol.Told, error) {
	if srv.local.hasMoved(w.Space) {
		return nil, errMoved
	}
	if !srv.watches.TryAcquire(1) {
		return nil, errTooManyWatches
	}
	defer srv.watches.Release(1)
	timer := time.NewTimer(watchWait)
	defer timer.Stop()
	mark := w.Mark
	for {
		names, upTo, wake, known := srv.local.changes.since(w.Space, w.Prefix, mark)
		switch {
		case w.Boot != srv.cfg.Boot || !known:
			return &protocol.Told{Gap: true, Mark: upTo}, nil
		case len(names) > 0:
			payload, err := srv.look(ctx, from, &protocol.Look{Names: names})
			if err != nil {
				return nil, err
			}
			return &protocol.Told{Entries: payload.Entries, Gap: payload.More, Mark: upTo}, nil
		}
		mark = upTo
		select {
		case <-wake:
		case <-timer.C:
			return &protocol.Told{Mark: upTo}, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
