package region

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

// watchedRegion caches another region's members while they are needed here, because one of that
// region's jobs runs here or is being queried.
type watchedRegion struct {
	until    time.Time // when the watch expires
	digest   uint64
	members  []memberInfo
	got      bool
	answered time.Time
}

// ErrNoRegion is returned if a region is unknown or none of its members answers.
var ErrNoRegion = errors.New("no member of that region can be reached")

// maxChainBytesPerReply bounds the certificates in one response. The omitted ones arrive when their
// members connect.
const maxChainBytesPerReply = 512 << 10

// membersReply answers a request for the members of this region.
func (b *Bridge) membersReply(have uint64) *membersResponse {
	infos := b.local.infos()
	t := &membersResponse{Digest: digestOf(infos)}
	if t.Digest != have {
		t.Members = infos
	}
	return t
}

// watchedRegions drops expired watches and returns the regions that remain.
func (b *Bridge) watchedRegions(now time.Time) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	var out []string
	for region, w := range b.watched {
		if now.After(w.until) {
			delete(b.watched, region)
			continue
		}
		out = append(out, region)
	}
	slices.Sort(out)
	return out
}

// watch returns the cached members of another region, and keeps them up to date for watchTTL.
func (b *Bridge) watch(region string) (infos []memberInfo, known bool) {
	b.mu.Lock()
	w := b.watched[region]
	if w == nil && len(b.watched) < protocol.MaxRegions {
		w = &watchedRegion{}
		b.watched[region] = w
	}
	if w == nil {
		b.mu.Unlock()
		return nil, false
	}
	w.until = time.Now().Add(watchTTL)
	infos, known = w.members, w.got
	b.mu.Unlock()
	if !known {
		lifetime.Signal(b.wake)
	}
	return infos, known
}

// refresh fetches the members of a watched region if they have changed.
func (b *Bridge) refresh(ctx context.Context, region string) {
	b.mu.Lock()
	w, have := b.watched[region], uint64(0)
	if w != nil {
		have = w.digest
	}
	b.mu.Unlock()
	if w == nil {
		return
	}
	resp, err := b.fetch(ctx, region, have)
	if err != nil {
		b.log.Debug("failed to fetch another region's members", "region", region, "err", err)
		return
	}
	b.cache(region, resp)
}

// cache stores a region's members if the region is watched.
func (b *Bridge) cache(region string, resp *membersResponse) {
	b.mu.Lock()
	w := b.watched[region]
	fresh := w != nil && resp.Digest != w.digest
	if fresh {
		w.digest, w.members = resp.Digest, resp.Members
	}
	if w != nil {
		w.got = true
		w.answered = time.Now()
	}
	b.mu.Unlock()
	if fresh {
		b.local.View.Notify()
	}
}

// lastAnswer returns when a watched region last sent its members, or the zero time.
func (b *Bridge) lastAnswer(region string) time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	if w := b.watched[region]; w != nil {
		return w.answered
	}
	return time.Time{}
}

// Gone reports whether a watched region lists p as no longer alive.
func (b *Bridge) Gone(region string, p peer.ID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	w := b.watched[region]
	return w != nil && w.got && slices.ContainsFunc(w.members, func(i memberInfo) bool { return i.Peer == p && i.State != view.StateAlive })
}

// fetch asks a region's contacts in turn for its members.
func (b *Bridge) fetch(ctx context.Context, region string, have uint64) (*membersResponse, error) {
	err := ErrNoRegion
	for _, p := range b.candidates(region) {
		var resp *membersResponse
		if resp, err = b.fetchFrom(ctx, region, p, have); err == nil {
			return resp, nil
		}
	}
	return nil, fmt.Errorf("asking for the members of the region %s: %w", region, err)
}

func (b *Bridge) fetchFrom(ctx context.Context, region string, p peer.ID, have uint64) (*membersResponse, error) {
	if err := b.connect(ctx, region, p); err != nil {
		return nil, err
	}
	resp, err := b.request(ctx, p, regionRequest{Members: &membersRequest{Have: have}})
	if err != nil {
		return nil, err
	}
	if resp.Members == nil || !resp.Members.bounded() {
		return nil, errors.New("the answer is malformed")
	}
	if resp.Members.Digest != have {
		b.local.learnMembers(resp.Members.Members)
		for _, i := range resp.Members.Members {
			b.dir.SetRegion(i.Peer, region)
		}
	}
	return resp.Members, nil
}

// Watch returns the last known live members of another region, and keeps them up to date for a
// minute. known is false until the region has answered.
func (b *Bridge) Watch(region string) (members []view.Member, known bool) {
	infos, known := b.watch(region)
	return b.local.membersOf(region, infos, true), known
}

// Fetch asks another region for its members, including dead ones.
func (b *Bridge) Fetch(ctx context.Context, region string) ([]view.Member, error) {
	reply, err := b.fetch(ctx, region, 0)
	if err != nil {
		return nil, err
	}
	b.cache(region, reply)
	return b.local.membersOf(region, reply.Members, false), nil
}
