package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/exec/task"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// ended is a run of a task that has ended, on its way to the stewards.
type ended struct {
	receipt  protocol.Receipt
	manifest *protocol.Manifest // of its job
	last     bool               // nothing runs here any more, for which its receipt could wait

	// With either of these, the receipt names the run and no result.
	calledOff bool
	failure   *protocol.Failure

	recipe  *protocol.EntryName // under which it is to be remembered; nil for nowhere
	holders []peer.ID           // of a result that was reused and is not here
}

// work runs one task to its end, unless it was called off.
func (n *Node) work(ctx context.Context, w task.Work) ended {
	inputs := make([]protocol.CID, len(w.Inputs))
	for i, in := range w.Inputs {
		inputs[i] = in.CID
	}
	e := ended{manifest: w.Manifest, receipt: protocol.Receipt{Job: w.Job, Task: w.Task, Inputs: protocol.InputsDigest(w.Task.Index, inputs), Worker: n.id}}
	if ctx.Err() != nil {
		return e
	}
	defer n.store.Guard(inputs)()
	began := time.Now()
	if e.recipe = n.recipeOf(ctx, w); e.recipe != nil {
		if old, ok := n.recall(ctx, *e.recipe); ok {
			e.recipe, e.holders, e.receipt.Took = nil, old.holders, time.Since(began)
			e.gave(old.Output, old.log)
			return e
		}
		began = time.Now()
	}
	voice := n.voices.begin(w.Job, w.Task)
	w.Voice = voice
	out, err := n.runner.Run(ctx, w)
	if err == nil && n.faults.Lies {
		out, err = n.falsify(w.Task, out)
	}
	e.receipt.Took = time.Since(began)
	switch {
	case ctx.Err() != nil:
		err = nil // it was called off, and has not failed
	case err != nil:
		e.failure = n.failure(&e.receipt, err)
	default:
		e.gave(out, n.keepLog(out.Log))
	}
	n.voices.end(voice, err)
	return e
}

// gave notes what the task gave.
func (e *ended) gave(out task.Output, log protocol.CID) {
	r := &e.receipt
	r.Result, r.Size, r.Block, r.Counters, r.Log = out.Result, out.Size, out.Block, out.Counters, log
	// In other jobs it says little, and would make the receipts of tiny tasks a third longer.
	if out.Read > 0 && slices.ContainsFunc(e.manifest.Stages, func(s protocol.Stage) bool { return s.Partitions > 0 }) {
		r.Counters, _ = protocol.AddCounter(r.Counters, protocol.BytesRead(out.Read))
	}
}

// keepLog stores a task's log as a file and returns its CID; the zero CID for
// an empty log, or when the disk refuses: a log is worth less than its result.
func (n *Node) keepLog(log []byte) protocol.CID {
	if len(log) == 0 {
		return ""
	}
	c, _, err := storage.Write(n.ctx, n.store, bytes.NewReader(log))
	if err != nil {
		n.log.Warn("task log not kept", "error", err)
		return ""
	}
	return c
}

// failure describes the run that would have given r.
func (n *Node) failure(r *protocol.Receipt, err error) *protocol.Failure {
	var f *task.Failed
	if !errors.As(err, &f) {
		f = &task.Failed{Kind: protocol.FailHost, Text: err.Error()}
	}
	run := &protocol.Failure{
		Task: r.Task, Inputs: r.Inputs, Kind: f.Kind, Code: f.Code, Lost: f.Lost,
		Text: protocol.Cut(f.Text, protocol.MaxText/2), Tail: tail(f.Log), Log: n.keepLog(f.Log),
	}
	if run.Kind == protocol.FailHost && errors.Is(err, storage.ErrFull) {
		run.Code = protocol.NoRoom
	}
	return run
}

// tailLines is how many lines of a failed task's log people are shown.
const tailLines = 20

// tail is the end of a log: its last lines, of bounded size.
func tail(log []byte) []byte {
	log = log[max(0, len(log)-protocol.MaxTail):]
	lines := 0
	for i := len(log) - 2; i >= 0; i-- {
		if log[i] == '\n' {
			if lines++; lines == tailLines {
				return log[i+1:]
			}
		}
	}
	return log
}

// deliver signs receipts in batches, has large results copied to where they
// belong, and gives the receipts to the loop for the stewards.
func (n *Node) deliver() {
	var batch []ended
	var flush <-chan time.Time // when the first of them has waited enough
	for {
		all := true
		select {
		case more := <-n.finished:
			batch, all = append(batch, more...), more[len(more)-1].last
		case <-flush:
		case <-n.ctx.Done():
			return
		}
		for len(batch) >= protocol.MaxReceiptBatch || all && len(batch) > 0 {
			size := min(len(batch), protocol.MaxReceiptBatch)
			n.deliverBatch(batch[:size])
			batch, flush = slices.Delete(batch, 0, size), nil
		}
		if len(batch) > 0 && flush == nil {
			flush = time.After(protocol.DoneFlush)
		}
	}
}

func (n *Node) deliverBatch(batch []ended) {
	var small []storage.Block
	for _, e := range batch {
		if e.receipt.Block != nil {
			small = append(small, storage.Block{CID: e.receipt.Result, Data: e.receipt.Block})
		}
	}
	if err := n.store.PutBlocks(n.ctx, small); err != nil {
		for _, e := range batch {
			run := n.failure(&e.receipt, fmt.Errorf("storing the output: %w", err))
			n.loop.post(n.ctx, func(now time.Time) { n.loop.failed(now, e.receipt.Job, run) })
		}
		return
	}
	together := map[protocol.CID][]ended{} // by job
	for _, e := range batch {
		// What joins results is made again in a moment, and its copies are made
		// when its parts are: they would bring the parts, without their receipts.
		if e.receipt.Block != nil && !e.receipt.Log.Defined() || e.manifest.Stages[e.receipt.Task.Stage].Kind == protocol.ConcatStage {
			together[e.receipt.Job] = append(together[e.receipt.Job], e)
			continue
		}
		n.wg.Go(func() { // its copies first: a receipt counts with them
			n.remember([]ended{e})
			if r := n.sign([]protocol.Receipt{e.receipt}); r != nil {
				n.spread(e, r[0].signed)
				n.told(e.receipt.Job, r)
			}
		})
	}
	for job, list := range together {
		receipts := make([]protocol.Receipt, len(list))
		for i, e := range list {
			receipts[i] = e.receipt
		}
		if !list[0].manifest.Policy.Memo {
			n.told(job, n.sign(receipts))
			continue
		}
		n.wg.Go(func() {
			n.remember(list)
			n.told(job, n.sign(receipts))
		})
	}
}

// sign makes one report of receipts of a job.
func (n *Node) sign(receipts []protocol.Receipt) []openReceipt {
	signed, err := protocol.SignReceipts(receipts, n.mesh.Key())
	if err != nil {
		n.log.Error("receipts not signed", "error", err)
		return nil
	}
	out := make([]openReceipt, len(receipts))
	for i := range receipts {
		out[i] = openReceipt{signed[i], &receipts[i]}
	}
	return out
}

// told hands receipts to the loop, which tells the stewards.
func (n *Node) told(job protocol.CID, list []openReceipt) {
	n.loop.post(n.ctx, func(now time.Time) {
		j, o := n.loop.jobs[job], opened{receipts: list}
		if j != nil {
			n.loop.add(now, j, o)
		}
		tasks := make([]protocol.Key, len(list))
		for i, r := range list {
			tasks[i] = r.open.Task
		}
		n.loop.worker.Told(job, tasks...) // of a job that was forgotten too
		if j != nil {
			n.loop.tell(now, j, o)
		}
	})
}

// spread has a result, and its log, copied to other nodes: intermediates to one
// where that pays, what the root will join to as many as are to hold it.
func (n *Node) spread(e ended, receipt protocol.SignedReceipt) {
	r, m := &e.receipt, e.manifest
	roots := []protocol.CID{r.Result}
	if r.Log.Defined() {
		roots = append(roots, r.Log)
	}
	where := scheduler.CopiesOf(r.Job, m, r.Task, r.Size, r.Took)
	targets, copies := where.Targets(n.id, n.storingIn(n.homeOf(m))), where.Count
	hold := protocol.Hold{Roots: roots, Sources: []peer.ID{n.id}, Job: r.Job, Receipts: []protocol.SignedReceipt{receipt}}
	if len(e.holders) > 0 { // it was reused, and stays where it is: this node has none to count
		targets = append(slices.Clone(e.holders), slices.DeleteFunc(targets, func(id peer.ID) bool { return slices.Contains(e.holders, id) })...)
		hold.Sources = append(hold.Sources, e.holders[:min(len(e.holders), protocol.MaxCopies)]...)
		copies++
	}
	if copies == 0 && m.Copies > 1 && r.Log.Defined() {
		// Who computes the result again will not say the same.
		copies, hold.Roots, hold.Receipts = 1, []protocol.CID{r.Log}, nil
	}
	if copies == 0 {
		return
	}
	n.holdAt(n.ctx, targets, copies, &hold)
}

// maxHoldFailures is how many nodes may refuse or fail before a copy is given
// up: lineage can still recompute it.
const maxHoldFailures = 3

// taskInputs reads what tasks need: from this node, from the holders that the
// award names, then from anybody.
type taskInputs struct{ n *Node }

func (t taskInputs) Getter(in []protocol.Input) storage.Getter {
	named := namedHolders(in)
	return t.n.exchange.Getter(func(context.Context, protocol.CID) []peer.ID { return t.n.sources(named) })
}

func (t taskInputs) Prefetch(ctx context.Context, blocks []protocol.CID, in []protocol.Input) {
	if err := t.n.exchange.FetchBlocks(ctx, blocks, t.n.sources(namedHolders(in))); err != nil {
		t.n.log.Debug("blocks not prefetched", "error", err)
	}
}

// namedHolders are the holders that inputs name, each once.
func namedHolders(in []protocol.Input) []peer.ID {
	var named []peer.ID
	for _, i := range in {
		for _, id := range i.Holders {
			if !slices.Contains(named, id) && len(named) < protocol.MaxCopies {
				named = append(named, id)
			}
		}
	}
	return named
}

func (t taskInputs) Range(ctx context.Context, file protocol.CID, offset, length int64, sum protocol.Sum, in protocol.Input, w io.WriterAt) error {
	return t.n.exchange.FetchRange(ctx, file, offset, length, sum, t.n.sources(in.Holders), w)
}

// sources are the nodes to read from: the live ones of those named, in random
// order so that they share the load, then all others of this region.
func (n *Node) sources(named []peer.ID) []peer.ID {
	alive := n.mesh.Alive()
	var out, rest []peer.ID
	for _, id := range alive {
		switch {
		case id == n.id:
		case slices.Contains(named, id):
			out = append(out, id)
		default:
			rest = append(rest, id)
		}
	}
	for _, id := range named {
		if n.abroad(id) {
			out = append(out, id)
		}
	}
	rand.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	rand.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
	return append(out, rest...)
}
