package exchange

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// busyRounds is how often a busy source is retried even if no blocks arrive meanwhile.
const busyRounds = 4

// busyBackoff spaces the requests to a busy source.
var busyBackoff = backoff.Policy{First: 250 * time.Millisecond, Max: 4 * time.Second}

// FetchDAG fetches every block under root into the store. It fetches the root alone first, because
// its descendants may already be stored. It then asks the sources in order for the blocks that are
// still missing. It returns ErrUnavailable or the store's error, and keeps the blocks received
// until then. On success, the store has marked the root complete.
func (x *Exchange) FetchDAG(ctx context.Context, root protocol.CID, sources []peer.ID) error {
	return x.fetchDAG(ctx, root, sources, forUse)
}

func (x *Exchange) fetchDAG(ctx context.Context, root protocol.CID, sources []peer.ID, why purpose) error {
	whole, err := x.store.Complete(ctx, root)
	if err != nil || whole {
		return err
	}
	key := "dag " + string(root)
	if why == forBackground { // a task must not wait for this fetch
		key = "background " + key
	}
	err = x.share(ctx, key, func(ctx context.Context) error {
		if root.Codec() != protocol.CodecRaw {
			if err := x.fetchBlocks(ctx, []protocol.CID{root}, sources, why); err != nil {
				return err
			}
		}
		if err := x.fetchDirectory(ctx, root, sources, why); err != nil {
			return err
		}
		return x.fetch(ctx, sources, fetchSpec{kind: reqDAG, why: why, sink: x.store.Put, stores: true, missing: func() ([]protocol.CID, error) {
			return x.store.Missing(ctx, root, maxWanted)
		}})
	})
	if err != nil {
		return fmt.Errorf("fetching %s: %w", root, err)
	}
	return nil
}

// FetchBlocks fetches the given blocks into the store, without their descendants. It returns the
// same errors as FetchDAG.
func (x *Exchange) FetchBlocks(ctx context.Context, cids []protocol.CID, sources []peer.ID) error {
	return x.fetchBlocks(ctx, cids, sources, forUse)
}

func (x *Exchange) fetchBlocks(ctx context.Context, cids []protocol.CID, sources []peer.ID, why purpose) error {
	todo := cids
	err := x.fetch(ctx, sources, fetchSpec{kind: reqBlocks, why: why, sink: x.store.Put, stores: true, missing: func() ([]protocol.CID, error) {
		var missing []protocol.CID
		for len(todo) > 0 && len(missing) < maxWanted {
			here, err := x.store.Has(ctx, todo[0])
			if err != nil {
				return nil, err
			}
			if !here {
				missing = append(missing, todo[0])
			}
			todo = todo[1:]
		}
		todo = append(missing[:len(missing):len(missing)], todo...) // check them again next time
		return missing, nil
	}})
	if err != nil {
		return fmt.Errorf("fetching %d blocks, %s first: %w", len(cids), firstOf(cids), err)
	}
	return nil
}

// FetchCopies fetches whole DAGs and single blocks of which this node is to hold copies. Nodes that
// copy the same content fetch it from each other, so that a source sends it once. A background fetch
// yields to the source's other transfers. FetchCopies returns the same errors as FetchDAG.
func (x *Exchange) FetchCopies(ctx context.Context, roots, blocks []protocol.CID, sources []peer.ID, background bool) error {
	why := forCopy
	if background {
		why = forBackground
	}
	if len(roots) > 1 { // a small file is a single block, so this saves a round trip for each
		if err := x.fetchBlocks(ctx, roots, sources, why); err != nil {
			return err
		}
	}
	for _, root := range roots {
		if err := x.fetchDAG(ctx, root, sources, why); err != nil {
			return err
		}
	}
	return x.fetchBlocks(ctx, blocks, sources, why)
}

func firstOf(cids []protocol.CID) string {
	if len(cids) == 0 {
		return "none"
	}
	return cids[0].String()
}

// blockSink consumes a received block. It returns storage.ErrMismatch if data does not match c, and
// must not retain data.
type blockSink func(ctx context.Context, c protocol.CID, data []byte) error

// fetchSpec describes what a fetch requests and where the blocks go.
type fetchSpec struct {
	kind    int // the kind of request
	why     purpose
	sink    blockSink
	missing func() ([]protocol.CID, error) // returns up to maxWanted blocks
	stores  bool                           // the blocks are stored, so this node can serve them
}

// fetch requests the missing blocks from the sources until none is missing.
func (x *Exchange) fetch(ctx context.Context, sources []peer.ID, w fetchSpec) error {
	if w.stores {
		w.missing = x.notReferenced(ctx, w.missing)
	}
	return x.retryBusy(ctx, func(failed *failures) (done bool, err error) {
		sources := sparedIn(ctx).order(x.others(sources))
		for i, source := range sources {
			if done, err := x.drain(ctx, source, w, i < len(sources)-1, failed); done || err != nil {
				return done, err
			}
		}
		wanted, err := w.missing()
		if len(wanted) > 0 {
			failed.about = wanted[0]
		}
		return len(wanted) == 0, err
	})
}

// notReferenced wraps missing so that it first stores the blocks that this node reads in place.
func (x *Exchange) notReferenced(ctx context.Context, missing func() ([]protocol.CID, error)) func() ([]protocol.CID, error) {
	return func() ([]protocol.CID, error) {
		for {
			wanted, err := missing()
			if err != nil {
				return nil, err
			}
			if stored, err := x.store.Materialize(ctx, wanted); stored == 0 || err != nil {
				return wanted, err
			}
		}
	}
}

// drain repeats requests to one source as long as it makes progress. A source that sent a corrupt
// block is retried once, with a request to verify its blocks.
func (x *Exchange) drain(ctx context.Context, source peer.ID, w fetchSpec, guess bool, failed *failures) (done bool, err error) {
	checked := false
	for {
		wanted, err := w.missing()
		if err != nil || len(wanted) == 0 {
			return err == nil, err
		}
		received := 0
		for _, req := range requestsFor(w.kind, wanted) {
			req.Checked = checked
			req.Shared = w.stores && !checked
			req.Purpose = w.why
			req.Guess = guess
			received, err = x.download(ctx, source, sparedIn(ctx).adapt(req, source), w.sink)
			if others, ok := errors.AsType[*redirectError](err); ok {
				received, err = x.followRedirects(ctx, source, req, others.peers, w.sink)
			}
			if received > 0 || err != nil {
				break
			}
		}
		if errors.Is(err, storage.ErrMismatch) && !checked {
			checked = true
			continue
		}
		if received == 0 || err != nil {
			return false, failed.add(ctx, source, err)
		}
	}
}

// requestsFor returns the requests for the wanted blocks, to be tried in order until one makes
// progress. Documents are fetched one level at a time, because a DAG request would send all their
// descendants. A split table, for example, links to inputs that the receiver usually has.
func requestsFor(kind int, wanted []protocol.CID) []request {
	if kind != reqDAG {
		return []request{{Kind: kind, CIDs: wanted}}
	}
	var documents, others []protocol.CID
	for _, c := range wanted {
		if c.Codec() == protocol.CodecDagCBOR {
			documents = append(documents, c)
		} else {
			others = append(others, c)
		}
	}
	var out []request
	if len(documents) > 0 {
		out = append(out, request{Kind: reqBlocks, CIDs: documents})
	}
	if len(others) > 0 {
		out = append(out, request{Kind: reqDAG, CIDs: others})
	}
	return out
}

// retryBusy calls try until it succeeds or fails, retrying with backoff while a source is busy. It
// does not give up while other blocks arrive, because on a slow link they occupy the source for long.
func (x *Exchange) retryBusy(ctx context.Context, try func(failed *failures) (done bool, err error)) error {
	for round, since := 0, time.Now(); ; round++ {
		var failed failures
		if done, err := try(&failed); done || err != nil {
			return err
		}
		if !failed.busy || round >= busyRounds && !x.LastReceived().After(since) {
			return failed.error()
		}
		since = time.Now()
		if !lifetime.Sleep(ctx, busyBackoff.Delay(round)) {
			return ctx.Err()
		}
	}
}

// others returns sources without this node and without duplicates.
func (x *Exchange) others(sources []peer.ID) []peer.ID {
	seen := map[peer.ID]bool{x.host.ID(): true}
	var out []peer.ID
	for _, p := range sources {
		if !seen[p] {
			seen[p] = true
			out = append(out, p)
		}
	}
	return out
}

var (
	errBusy    = errors.New("the peer is busy")
	errMissing = errors.New("the peer does not have it")
)

// localError is a failure that trying another source cannot fix.
type localError struct{ err error }

func (e *localError) Error() string { return e.err.Error() }
func (e *localError) Unwrap() error { return e.err }

// failures collects the reasons why sources did not deliver.
type failures struct {
	about protocol.CID
	texts []string
	more  int
	busy  bool
}

// Limits on the error that lists the failures.
const (
	maxFailures     = 8
	maxFailureBytes = 200
)

// add records why source did not deliver. A nil err means that it lacks the content. Add returns an
// error if the fetch should stop.
func (a *failures) add(ctx context.Context, source peer.ID, err error) error {
	var local *localError
	switch {
	case errors.As(err, &local):
		return local.err
	case ctx.Err() != nil:
		return ctx.Err()
	case err == nil:
		err = errMissing
	}
	a.busy = a.busy || errors.Is(err, errBusy)
	if len(a.texts) == maxFailures {
		a.more++
		return nil
	}
	a.texts = append(a.texts, fmt.Sprintf("%s: %s", source, protocol.Cut(err.Error(), maxFailureBytes)))
	return nil
}

// error returns an error that matches both ErrUnavailable and storage.ErrNotFound.
func (a *failures) error() error {
	text := "no source is known"
	if len(a.texts) > 0 {
		text = strings.Join(a.texts, "; ")
	}
	if a.more > 0 {
		text += fmt.Sprintf("; and %d more", a.more)
	}
	return cause.Mark(fmt.Errorf("%s: %w (%s)", a.about, ErrUnavailable, text), storage.ErrNotFound)
}
