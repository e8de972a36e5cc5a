package executor

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/protocol"
)

// In a job with Policy.Memo, the region memoizes each task's result under everything that determines
// it (task.Recipes). A worker looks there first. If the result is still stored, it signs a receipt
// for it and runs nothing.

const (
	// memoReadWait bounds a lookup. After that long, the worker might as well run the task.
	memoReadWait = 10 * time.Second
	// memoWriteWait bounds the time that receipts wait for their results to be memoized.
	memoWriteWait = 15 * time.Second
	// parallelMemos bounds the concurrent writes for one batch.
	parallelMemos = 16
)

// memoized is the result of an earlier task.
type memoized struct {
	task.Output              // without its log
	log         protocol.CID // the stored log
	holders     []peer.ID    // empty if the result is on this node
}

// recipes returns the digests under which a task may be memoized. Tasks of other regions have none.
func (x *Executor) recipes(ctx context.Context, w task.Work) []protocol.Digest {
	if !w.Manifest.Policy.Memo || !x.Cluster.IsLocal(w.Manifest.Region) {
		return nil
	}
	return x.Runner.Recipes(ctx, w)
}

// memoKey returns the name under which to memoize a result, or nil.
func memoKey(recipes []protocol.Digest, out task.Output) *protocol.EntryName {
	switch {
	case len(recipes) == 0:
		return nil
	case out.Personal:
		return new(protocol.MemoName(recipes[len(recipes)-1]))
	}
	return new(protocol.MemoName(recipes[0]))
}

// lookUpMemo returns a memoized result if some node still holds it. The worker then signs a receipt for
// that result, and sends the receipt to the holder (rule R2).
func (x *Executor) lookUpMemo(ctx context.Context, key protocol.EntryName) (memoized, bool) {
	ctx, cancel := context.WithTimeout(ctx, memoReadWait)
	defer cancel()
	entry, err := x.Memos.Read(ctx, key)
	if err != nil || entry == nil || entry.Deleted {
		return memoized{}, false
	}
	memo, err := protocol.OpenMemo(entry.Value)
	if err != nil {
		x.Logger.Warn("ignored an invalid memo", "by", entry.Stamp.By, "error", err)
		return memoized{}, false
	}
	out := memoized{Result: memo.Result, Size: memo.Size, Block: memo.Block, log: memo.Log}
	out.Counters = slices.Clone(memo.Counters)
	out.Reused = true
	var roots []protocol.CID
	if memo.Block == nil {
		roots = append(roots, memo.Result)
	}
	if memo.Log.Defined() {
		roots = append(roots, memo.Log)
	}
	if len(roots) == 0 {
		return out, true
	}
	holders := x.Replicas.Lookup(ctx, roots, rpc.CallWait)
	if out.holders = holders.OfAll(roots); len(out.holders) == 0 { // the result is useful without its log
		out.log, out.holders = "", holders[memo.Result]
	}
	if memo.Block == nil && len(out.holders) == 0 {
		return memoized{}, false
	}
	if slices.Contains(out.holders, x.id) {
		out.holders = nil
	}
	return out, true
}

// memoize writes the memos of results. It runs before their receipts are published, so that a job
// that is submitted after this one ends finds them all.
func (x *Executor) memoize(ctx context.Context, results []Outcome) {
	ctx, cancel := context.WithTimeout(ctx, memoWriteWait)
	defer cancel()
	fanout.Each(parallelMemos, results, func(_ int, o Outcome) {
		if o.memoKey == nil || o.Receipt.Outcome().Skipped {
			return
		}
		r := &o.Receipt
		value := protocol.Encode(protocol.Memo{Result: r.Result, Size: r.Size, Log: r.Log, Counters: r.Counters, Block: r.Block})
		_, err := x.Memos.Change(ctx, *o.memoKey, func(*protocol.Entry) (*protocol.Entry, error) { return &protocol.Entry{Value: value}, nil })
		if err != nil && !errors.Is(err, context.Canceled) {
			x.Logger.Info("failed to memoize a result", "job", r.Job, "task", r.Task, "error", err)
		}
	})
}
