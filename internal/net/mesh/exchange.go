package mesh

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// What regions say to each other: one question and one answer on a stream of
// protocol.RegionProtocol.

const (
	// regionTime bounds a question and its answer.
	regionTime = 3 * time.Second
	// maxRegionMessage bounds either: all members of a region with most of
	// their certificates.
	maxRegionMessage = protocol.MaxMessage
	// maxVouched bounds the members whose certificates one question asks for.
	maxVouched = protocol.MaxReceiptBatch
)

// regionAsk holds exactly one of its fields, Passing apart.
type regionAsk struct {
	News    *regionNews `cbor:"1,keyasint,omitempty"`
	Members *membersAsk `cbor:"2,keyasint,omitempty"`
	Chains  []peer.ID   `cbor:"3,keyasint,omitempty"` // whose certificates are asked for
	Passing bool        `cbor:"4,keyasint,omitempty"` // the one who tells news has a bridge, and wants none
}

// regionTold answers the field of the same name.
type regionTold struct {
	News    *regionNews   `cbor:"1,keyasint,omitempty"`
	Members *membersTold  `cbor:"2,keyasint,omitempty"`
	Chains  []rosterEntry `cbor:"3,keyasint,omitempty"` // of those that are known
}

// regionNews tells of the sender's region and, now and then, of others.
type regionNews struct {
	_      struct{} `cbor:",toarray"`
	Own    summary
	Others []summary
	Full   bool // in an answer: the sender cannot be the asker's bridge, one of its contacts may
}

// membersAsk asks for the members of the receiver's region, unless they are
// still those that the asker has.
type membersAsk struct {
	_    struct{} `cbor:",toarray"`
	Have uint64   // digest; 0 for none
}

// membersTold are the members of the sender's region; none when the digest is
// the asker's.
type membersTold struct {
	_       struct{} `cbor:",toarray"`
	Digest  uint64
	Members []memberInfo
}

// memberInfo is one of them as another member sees it.
type memberInfo struct {
	_     struct{} `cbor:",toarray"`
	Peer  peer.ID
	Chain []byte
	State string
	Meta  meta
	Load  Load
	Has   protocol.Needs // what tasks find there
}

func (n *regionNews) bounded() bool {
	return n.Own.bounded() && len(n.Others) <= protocol.MaxRegions &&
		!slices.ContainsFunc(n.Others, func(s summary) bool { return !s.bounded() })
}

func (t *membersTold) bounded() bool {
	return len(t.Members) <= protocol.MaxRegionMembers && !slices.ContainsFunc(t.Members, func(i memberInfo) bool { return !i.bounded() })
}

func (i *memberInfo) bounded() bool {
	switch i.State {
	case StateAlive, StateSuspect, StateDead, StateLeft:
		return i.Meta.bounded() && i.Load.bounded() && i.Has.Bounded() && len(i.Chain) <= protocol.MaxChainBytes
	}
	return false
}

// digestOf is the same for the same members in the same state, whatever their
// load is.
func digestOf(infos []memberInfo) uint64 {
	h := fnv.New64a()
	for _, i := range infos {
		fmt.Fprintf(h, "%s %s %d\n", i.Peer, i.State, i.Meta.Boot)
	}
	return max(1, h.Sum64()) // 0 stands for none
}

// ask puts a question to p.
func (b *bridge) ask(ctx context.Context, p peer.ID, q regionAsk) (*regionTold, error) {
	ctx, cancel := context.WithTimeout(ctx, regionTime)
	defer cancel()
	s, err := b.host.NewStream(network.WithNoDial(ctx, "the bridge dials"), p, protocol.RegionProtocol)
	if err != nil {
		return nil, fmt.Errorf("asking %s of its region: %w", p, err)
	}
	defer func() { _ = s.Reset() }()
	stop := context.AfterFunc(ctx, func() { _ = s.Reset() })
	defer stop()
	var told regionTold
	err = protocol.WriteFrame(s, protocol.Encode(q))
	if err == nil {
		err = readRegion(s, &told)
	}
	if err != nil {
		return nil, fmt.Errorf("asking %s of its region: %w", p, err)
	}
	return &told, nil
}

func readRegion(s network.Stream, v any) error {
	frame, err := protocol.ReadFrame(bufio.NewReader(s), maxRegionMessage)
	if err != nil {
		return err
	}
	return protocol.DecodeMessageInto(frame, v)
}

// exchange tells p the news and hears its own. It fails with errFullDoor when p
// has told, and wants to be asked no more.
func (b *bridge) exchange(ctx context.Context, region string, p peer.ID) error {
	if err := b.reach(ctx, region, p); err != nil {
		return err
	}
	full, err := b.talk(ctx, region, p, false)
	if full {
		b.mu.Lock()
		b.met = true
		b.mu.Unlock()
		return errFullDoor
	}
	return err
}

// talk tells a connected peer the news and hears its own; full is that it wants
// to be asked no more.
func (b *bridge) talk(ctx context.Context, region string, p peer.ID, passing bool) (full bool, err error) {
	told, err := b.ask(ctx, p, regionAsk{News: b.news(p, nil), Passing: passing})
	if err != nil {
		return false, err
	}
	if told.News == nil || !told.News.bounded() || told.News.Own.Region != region {
		return false, fmt.Errorf("asking %s of its region: its answer is malformed", p)
	}
	b.hear(told.News)
	return told.News.Full, nil
}

// push tells all for whom this node is the bridge how many live here now.
func (b *bridge) push(ctx context.Context) {
	b.mu.Lock()
	to := slices.Collect(maps.Keys(b.doors))
	b.mu.Unlock()
	for _, p := range to {
		if _, err := b.talk(ctx, b.dir.regionOf(p), p, true); err != nil {
			b.log.Debug("the number of members not told", "peer", p, "err", err)
		}
	}
}

// news are what p is told: of this region, of p's own, so that the parts of it
// find each other, and of third ones: a member of this region always, and
// foreigners from time to time. Known is what p has told itself.
func (b *bridge) news(p peer.ID, known []summary) *regionNews {
	now := time.Now()
	n := &regionNews{Own: b.own()}
	b.mu.Lock()
	rumours := !b.dir.foreign(p) || now.Sub(b.rumours[p]) >= rumourEvery
	if rumours {
		b.rumours[p] = now
	}
	b.mu.Unlock()
	var third []summary
	for _, s := range b.dir.summaries(now) {
		if s.Region == b.dir.regionOf(p) {
			n.Others = append(n.Others, s)
		} else {
			third = append(third, s)
		}
	}
	if rumours {
		n.Others = append(n.Others, someOf(third, known)...)
	}
	return n
}

// someOf chooses the summaries that are told at once: first of regions that the
// other side may not know.
func someOf(all, known []summary) []summary {
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	told := func(s summary) int {
		if slices.ContainsFunc(known, func(k summary) bool { return k.Region == s.Region }) {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(all, func(a, b summary) int { return told(a) - told(b) })
	return all[:min(len(all), maxRumours)]
}

// hear takes in news.
func (b *bridge) hear(n *regionNews) {
	now := time.Now()
	for _, s := range append([]summary{n.Own}, n.Others...) {
		if s.Region == b.dir.own {
			for _, c := range s.Contacts {
				b.hint(c)
			}
			continue
		}
		for _, c := range b.dir.heard(&s, now) {
			b.remember(s.Region, c)
		}
	}
}

// accept serves a stream that a member opened.
func (b *bridge) accept(s network.Stream) {
	b.mu.Lock()
	if b.closed {
		b.mu.Unlock()
		_ = s.Reset()
		return
	}
	b.serving.Add(1)
	b.mu.Unlock()
	defer b.serving.Done()
	b.serve(s)
}

// close ends the serving of questions and waits for those under way, whose
// streams have deadlines.
func (b *bridge) close() {
	b.host.RemoveStreamHandler(protocol.RegionProtocol)
	b.mu.Lock()
	b.closed = true
	b.mu.Unlock()
	b.serving.Wait()
}

// serve answers a member's question.
func (b *bridge) serve(s network.Stream) {
	_ = s.SetDeadline(time.Now().Add(regionTime))
	var q regionAsk
	told, err := regionTold{}, readRegion(s, &q)
	p := s.Conn().RemotePeer()
	switch {
	case err != nil:
	case q.News != nil && q.News.bounded() && q.News.Own.Region == b.dir.regionOf(p):
		b.hear(q.News)
		told.News = b.news(p, q.News.Others)
		told.News.Full = !q.Passing && !b.admitAt(p, time.Now())
	case q.Members != nil:
		told.Members = b.members(q.Members.Have)
	case len(q.Chains) > 0 && len(q.Chains) <= maxVouched:
		told.Chains = b.chains(q.Chains)
	default:
		err = errors.New("malformed")
	}
	if err == nil {
		err = protocol.WriteFrame(s, protocol.Encode(told))
	}
	if err != nil {
		b.log.Debug("a question of another region not answered", "peer", p, "err", err)
		_ = s.Reset()
		return
	}
	_ = s.Close()
}
