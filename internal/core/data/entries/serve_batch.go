package entries

import (
	"context"
	"errors"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// serveBatch answers a batch of requests. It stores the accepted entries in one disk write, and the mirrored
// ones in another.
func (srv *server) serveBatch(ctx context.Context, from peer.ID, q *protocol.Several) (*protocol.SeveralAnswer, error) {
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
		add(srv.look(ctx, from, &protocol.Look{Names: []protocol.EntryName{name}}))
	}
	for i := range q.Promises {
		add(srv.promise(ctx, from, &q.Promises[i]))
	}
	srv.keepBatch(ctx, from, protocol.Keep{Entries: q.Accepts, Accept: true}, add)
	srv.keepBatch(ctx, from, protocol.Keep{Entries: q.Mirrors}, add)
	return a, nil
}

// keepBatch stores entries in one disk write, and passes the answer for each to add.
func (srv *server) keepBatch(ctx context.Context, from peer.ID, k protocol.Keep, add func(*protocol.Told, error)) {
	if len(k.Entries) == 0 {
		return
	}
	opened, kept, err := srv.storeFrom(ctx, from, k.Entries, k.Accept)
	for i := range k.Entries {
		if err == nil {
			add(srv.acceptReply(opened[i].Entry, kept[i]), nil)
		} else { // try them one by one, so that each gets its own error
			add(srv.keep(ctx, from, &protocol.Keep{Entries: k.Entries[i : i+1], Accept: k.Accept}))
		}
	}
}
