package mesh

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// watched is what is known of the members of another region while somebody
// here needs them: a job of that region runs here, or is asked for.
type watched struct {
	until   time.Time // to be asked for
	digest  uint64
	members []memberInfo
	got     bool
}

// ErrNoRegion is returned for a region that is not known, or of which no member
// answers.
var ErrNoRegion = errors.New("no member of that region can be reached")

// maxChains bounds the certificates that one answer brings. Those left out are
// shown when their members are met.
const maxChains = 512 << 10

// members answers who lives in this node's region.
func (b *bridge) members(have uint64) *membersTold {
	infos := b.list()
	t := &membersTold{Digest: digestOf(infos)}
	if t.Digest != have {
		t.Members = infos
	}
	return t
}

// watching are the regions to be asked for their members now; those that nobody
// has asked about for a while are forgotten.
func (b *bridge) watching(now time.Time) []string {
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

// foreign are the members of another region as last heard, and asks for them to
// be kept up to date for a while.
func (b *bridge) foreign(region string) (infos []memberInfo, known bool) {
	b.mu.Lock()
	w := b.watched[region]
	if w == nil && len(b.watched) < protocol.MaxRegions {
		w = &watched{}
		b.watched[region] = w
	}
	if w == nil {
		b.mu.Unlock()
		return nil, false
	}
	w.until = time.Now().Add(watchFor)
	infos, known = w.members, w.got
	b.mu.Unlock()
	if !known {
		b.rouse()
	}
	return infos, known
}

// look asks for the members of a watched region, if they have changed.
func (b *bridge) look(ctx context.Context, region string) {
	b.mu.Lock()
	w, have := b.watched[region], uint64(0)
	if w != nil {
		have = w.digest
	}
	b.mu.Unlock()
	if w == nil {
		return
	}
	told, err := b.pull(ctx, region, have)
	if err != nil {
		b.log.Debug("members of another region not heard", "region", region, "err", err)
		return
	}
	b.keep(region, told)
}

// keep notes who lives in a region, if it is watched.
func (b *bridge) keep(region string, told *membersTold) {
	b.mu.Lock()
	w := b.watched[region]
	fresh := w != nil && told.Digest != w.digest
	if fresh {
		w.digest, w.members = told.Digest, told.Members
	}
	if w != nil {
		w.got = true
	}
	b.mu.Unlock()
	if fresh {
		b.changed()
	}
}

// gone reports whether p is known to have ceased to live in a watched region.
func (b *bridge) gone(region string, p peer.ID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	w := b.watched[region]
	return w != nil && w.got && slices.ContainsFunc(w.members, func(i memberInfo) bool { return i.Peer == p && i.State != StateAlive })
}

// pull asks members of a region, one after another, who lives there.
func (b *bridge) pull(ctx context.Context, region string, have uint64) (*membersTold, error) {
	err := ErrNoRegion
	for _, p := range b.ways(region) {
		var told *membersTold
		if told, err = b.pullFrom(ctx, region, p, have); err == nil {
			return told, nil
		}
	}
	return nil, fmt.Errorf("asking for the members of the region %s: %w", region, err)
}

func (b *bridge) pullFrom(ctx context.Context, region string, p peer.ID, have uint64) (*membersTold, error) {
	if err := b.reach(ctx, region, p); err != nil {
		return nil, err
	}
	told, err := b.ask(ctx, p, regionAsk{Members: &membersAsk{Have: have}})
	if err != nil {
		return nil, err
	}
	if told.Members == nil || !told.Members.bounded() {
		return nil, errors.New("the answer is malformed")
	}
	if told.Members.Digest != have {
		b.told(told.Members.Members)
		for _, i := range told.Members.Members {
			b.dir.place(i.Peer, region)
		}
	}
	return told.Members, nil
}
