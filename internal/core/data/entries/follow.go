package entries

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

// Follow calls each for the entries under a prefix, and then for every change to them. It returns
// when ctx is canceled or each fails.
func (e *Entries) Follow(ctx context.Context, space protocol.Space, prefix string, each func(*protocol.Entry) error) error {
	if _, err := e.ListLive(ctx, space, prefix); err != nil { // the first entries must not be a partial view
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	f := &follower{e: e, space: space, prefix: prefix, seen: map[string]protocol.Stamp{}, each: each, fail: cancel}
	var wg sync.WaitGroup
	defer wg.Wait()
	following := map[peer.ID]context.CancelFunc{}
	for {
		changed := e.cfg.Mesh.Changed()
		members := e.cfg.Live()
		for id, stop := range following {
			if !slices.Contains(members, id) {
				stop()
				delete(following, id)
			}
		}
		for _, id := range members {
			if following[id] == nil {
				one, stop := context.WithCancel(ctx)
				following[id] = stop
				wg.Go(func() { f.follow(one, id) })
			}
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-changed:
		}
	}
}

// follower merges the changes that several nodes report, and delivers each change once.
type follower struct {
	e      *Entries
	space  protocol.Space
	prefix string
	fail   context.CancelCauseFunc

	mu   sync.Mutex
	seen map[string]protocol.Stamp
	each func(*protocol.Entry) error
}

// followRetry is the delay before a follower retries a node that failed.
const followRetry = time.Second

// follow watches one node until ctx is canceled. It starts with a full listing, and lists again
// after a gap.
func (f *follower) follow(ctx context.Context, id peer.ID) {
	w := &protocol.Watch{Space: f.space, Prefix: f.prefix}
	for ctx.Err() == nil {
		answer, err := askEntries(ctx, f.e.client, id, protocol.WatchCall, w, watchWait+rpc.CallWait)
		switch {
		case err != nil:
			w.Boot = 0 // the node may have restarted
			lifetime.Sleep(ctx, followRetry)
		case answer.Told.Gap:
			w.Boot, w.Mark = answer.Boot, answer.Told.Mark
			all := f.e.client.gather(ctx, protocol.List{Space: f.space, Prefix: f.prefix}, []peer.ID{id}).entries()
			for _, key := range slices.Sorted(maps.Keys(all)) {
				f.deliver(all[key])
			}
		default:
			w.Mark = answer.Told.Mark
			for _, signed := range answer.Told.Entries {
				if entry, err := protocol.ReadEntry(signed); err == nil && entry.Space == f.space && strings.HasPrefix(entry.Key, f.prefix) {
					f.deliver(entry)
				}
			}
		}
	}
}

// deliver passes an entry to the caller, unless the caller has seen that version or a newer one.
func (f *follower) deliver(entry *protocol.Entry) {
	f.mu.Lock()
	defer f.mu.Unlock()
	last, delivered := f.seen[entry.Key]
	restamped := f.e.clocks.inFuture(last) && f.e.clocks.ahead(entry.Stamp).Abs() < futureAfter
	if last.Compare(entry.Stamp) >= 0 && !restamped {
		return
	}
	f.seen[entry.Key] = entry.Stamp
	if entry.Deleted && !delivered {
		return // the caller never saw the name
	}
	if err := f.each(entry); err != nil {
		f.fail(err)
	}
}
