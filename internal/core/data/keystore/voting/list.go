package voting

import (
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// WatchWait is how long a voter may wait for a change before it sends an empty response.
const WatchWait = 20 * time.Second

// listedPage is a part of a listing.
type listedPage struct {
	agreed   []protocol.Row       // every voter had these
	disputed []protocol.EntryName // the voters differed on these
	until    protocol.EntryName
}

// List returns the entries under a prefix that are not deleted, in order. Each was the committed one at some moment
// during the call. It fails like Read.
func (n *Node) List(ctx context.Context, prefix protocol.EntryName) ([]*protocol.Entry, error) {
	if err := n.probe(ctx); err != nil {
		return nil, err
	}
	var all []*protocol.Entry
	for r := (Range{Prefix: prefix}); ; {
		var p listedPage
		err := n.retry(ctx, pageWait, func(a *attempt) (err error) {
			p, err = a.listPage(ctx, r)
			return err
		})
		if err != nil {
			return nil, err
		}

		for _, row := range p.agreed {
			entry, err := row.Entry()
			if err != nil {
				return nil, err
			}
			all = append(all, entry)
		}
		for _, name := range p.disputed {
			entry, err := n.Read(ctx, name)
			if err != nil {
				return nil, err
			}
			all = append(all, entry)
		}
		if p.until == noEnd {
			break
		}
		r.After = p.until
	}
	all = slices.DeleteFunc(all, func(e *protocol.Entry) bool { return e == nil || e.Deleted })
	slices.SortFunc(all, func(a, b *protocol.Entry) int { return a.EntryName.Compare(b.EntryName) })
	return all, nil
}

// probe waits until all voters serve. It fails sooner than a request for a page, which may take long on a slow link.
func (n *Node) probe(ctx context.Context) error {
	return n.retry(ctx, voterWait, func(a *attempt) error {
		_, err := a.askAll(ctx, a.config.Nodes(), &Request{Op: OpLook})
		return err
	})
}

// listPage reads a page from one voter, and has the others compare it with theirs.
func (a *attempt) listPage(ctx context.Context, r Range) (listedPage, error) {
	source := a.nearest()
	rs, err := a.askAll(ctx, []peer.ID{source}, &Request{Op: OpPage, Range: r})
	if err != nil {
		return listedPage{}, err
	}
	first := rs[source]
	others := filter(a.config.Nodes(), func(id peer.ID) bool { return id != source })
	rs, err = a.askAll(ctx, others, &Request{Op: OpPage, Range: r.upTo(first.Until), Sum: digestOf(first.Rows)})
	if err != nil {
		return listedPage{}, err
	}

	r.Until = first.Until
	var disputed []protocol.EntryName
	for _, id := range others {
		if r.has(rs[id].Until) {
			r.Until = rs[id].Until
		}
		for _, d := range differences(first.Rows, rs[id]) {
			if !d.isExpiredTombstone() {
				disputed = append(disputed, d.ours.Name)
			}
		}
	}
	slices.SortFunc(disputed, protocol.EntryName.Compare)
	p := listedPage{disputed: filter(slices.Compact(disputed), r.has), until: r.Until}
	p.agreed = filter(first.Rows, func(row protocol.Row) bool {
		_, isDisputed := slices.BinarySearchFunc(p.disputed, row.Name, protocol.EntryName.Compare)
		return r.has(row.Name) && !isDisputed
	})
	return p, a.verify(ctx, source, p.agreed...)
}

// isExpiredTombstone reports whether one voter has a tombstone, and the other has nothing. That is usual, because the
// voters sweep at different times.
func (d difference) isExpiredTombstone() bool {
	present := d.ours
	switch {
	case d.ours.IsAbsent():
		present = d.theirs
	case !d.theirs.IsAbsent():
		return false
	}
	entry, err := present.Entry()
	return err == nil && entry.Deleted
}

// nearest returns this node if it is a voter. Other nodes spread over the voters, but each keeps to one.
func (a *attempt) nearest() peer.ID {
	voters := a.config.Nodes()
	if slices.Contains(voters, a.id) {
		return a.id
	}
	return voters[a.voter.cfg.Boot/2%uint64(len(voters))] // the lowest bit is not random
}

// Changes waits for a while until names under a prefix may have changed since a mark. It returns them, and the next
// mark. With gap, any name may have changed. It fails like Read.
//
// The names come from one voter, whose entries may not be committed. The caller must read them.
func (n *Node) Changes(
	ctx context.Context, prefix protocol.EntryName, mark Mark,
) (names []protocol.EntryName, next Mark, gap bool, err error) {
	if mark == (Mark{}) {
		if err := n.probe(ctx); err != nil {
			return nil, mark, false, err
		}
	}
	r := Range{Prefix: prefix}
	err = n.retry(ctx, WatchWait+voterWait, func(a *attempt) error {
		source := a.nearest()
		rs, err := a.askAll(ctx, []peer.ID{source}, &Request{Op: OpChanges, Range: r, Mark: mark, Wait: true})
		if err != nil {
			return err
		}
		for _, row := range rs[source].Rows {
			names = append(names, row.Name)
		}
		next, gap = rs[source].Mark, rs[source].Gap
		return nil
	})
	return filter(names, r.has), next, gap, err
}
