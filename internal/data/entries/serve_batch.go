package entries

import (
	"context"
	"errors"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// serveBatch answers a batch of requests. It stores the accepted entries in one disk write.
func (e *Entries) serveBatch(ctx context.Context, from peer.ID, q *protocol.Several) (*protocol.SeveralAnswer, error) {
	a, size := &protocol.SeveralAnswer{}, 0
	add := func(payload *protocol.Told, err error) {
		part := protocol.Part{Told: payload}
		if err != nil {
			part = protocol.Part{Error: protocol.Cut(err.Error(), protocol.MaxText), Full: errors.Is(err, storage.ErrFull)}
			payload = &protocol.Told{}
		}
		for _, s := range payload.Entries {
			if size += len(s.Body); size > entryPage {
				part = protocol.Part{Later: true}
			}
		}
		a.Each = append(a.Each, part)
	}
	for _, name := range q.Looks {
		add(e.look(ctx, from, &protocol.Look{Names: []protocol.EntryName{name}}))
	}
	for i := range q.Promises {
		add(e.promise(ctx, from, &q.Promises[i]))
	}
	if len(q.Accepts) > 0 && !e.acceptAll(ctx, from, q.Accepts, add) {
		for i := range q.Accepts {
			add(e.keep(ctx, from, &protocol.Keep{Entries: q.Accepts[i : i+1], Accept: true}))
		}
	}
	return a, nil
}

// acceptAll stores the entries whose ballots were promised, and calls add with the result for each.
// It returns false on any error. The caller then retries the entries one by one, so that each gets
// its own error.
func (e *Entries) acceptAll(ctx context.Context, from peer.ID, signed []protocol.Signed, add func(*protocol.Told, error)) bool {
	if e.mayKeep() != nil {
		return false
	}
	opened, err := e.open(ctx, from, signed)
	if err != nil {
		return false
	}
	kept, err := e.mergeAll(opened, true)
	if err != nil {
		return false
	}
	for i, m := range opened {
		add(e.acceptReply(m.Entry, kept[i]), nil)
	}
	return true
}
