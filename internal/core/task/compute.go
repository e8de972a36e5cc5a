package task

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"iter"

	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/internal/core/task/record"
	"github.com/meshnode/meshnode/internal/core/task/shuffle"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

const (
	// A combiner's hash table may take 1/absorberShare of the sort memory.
	absorberShare = 4
	// sorterBatch is the output that a sorter takes at once. It is about a millisecond of work, which is
	// worth waking another core.
	sorterBatch = 512 << 10
)

// compute runs the task's input through its steps. It stores the output as a plain file, or sorted
// and partitioned if the stage shuffles.
func (t *running) compute(ctx context.Context) (Output, error) {
	in, err := t.inputs.open(ctx)
	if err != nil {
		return Output{}, err
	}
	defer in.close()
	if t.w.Manifest.Traits().Replicas {
		return Output{}, t.steps(ctx, in, io.Discard)
	}
	if t.stage.Partitions == 0 {
		return t.store(ctx, in)
	}
	deal, err := t.inputs.partitioner(ctx)
	if err != nil {
		return Output{}, err
	}
	cfg := t.shuffleConfig()
	cfg.Partition = deal
	if c := t.stage.Combine; c != nil && c.Kind == protocol.Builtin && t.stage.By == protocol.ByHash {
		share := cfg.Memory / absorberShare
		if cfg.Absorber = ops.NewAbsorber(c.Func, c.Args, cfg.Format, share); cfg.Absorber != nil {
			cfg.Memory -= share
		}
	}
	sorter := shuffle.NewSorter(t.r.scratch, cfg)
	defer sorter.Close() // scratch files are unlinked, so an error leaks nothing
	if err := t.feed(ctx, in, sorter); err != nil {
		return Output{}, err
	}
	return t.shuffle(ctx, in.from, sorter.Partitions())
}

// feed runs the steps, and concurrently passes their output to a sorter.
func (t *running) feed(ctx context.Context, in *taskInput, sorter *shuffle.Sorter) error {
	out := stream.NewWriteBehind(sorter, sorterBatch)
	err := t.steps(ctx, in, out)
	if flushErr := out.Flush(); err == nil && flushErr != nil {
		return failedIn("", flushErr)
	}
	return err
}

// shuffleConfig returns the framing and sort settings for the stage's records.
func (a *assignment) shuffleConfig() shuffle.Config {
	return shuffle.Config{
		Format: formatOf(a.stage), Partitions: a.stage.Partitions, Unsorted: a.stage.By == protocol.ByTurns, Memory: a.sortMemory(),
	}
}

func formatOf(s *protocol.Stage) record.Format {
	if s.Pairs {
		return record.Pairs
	}
	return record.Lines
}

// store runs the steps and stores their output as a file.
func (t *running) store(ctx context.Context, in *taskInput) (Output, error) {
	up := &upload{ctx: ctx, put: t.put}
	if t.w.Manifest.Traits().Scripts { // it writes the rest of its report after it is canceled
		up.ctx = cmp.Or(t.w.Lasting, ctx)
		t.reported = false
	}
	defer up.close()
	to := &lastLine{w: up}
	if f := newFingerprinter(t.w.Manifest); f != nil {
		to.w = io.MultiWriter(up, f)
		defer func() { t.output = f.Sum() }()
	}
	if err := t.steps(ctx, in, to); err != nil {
		return t.stoppedReport(ctx, up), err
	}
	if t.isFollowed() {
		if err := to.end(); err != nil {
			return Output{}, err
		}
	}
	root, size, err := up.result()
	return Output{Result: root, Size: size}, err
}

// shuffle stores the sorted partitions in one file, with a document that indexes them. It applies
// the stage's combiner, if any.
func (t *running) shuffle(ctx context.Context, from seedInputs, parts iter.Seq2[int, io.Reader]) (Output, error) {
	file := t.w.Scratch.NewPartitions(ctx, t.put, t.w.Manifest.Sums())
	defer file.Close()
	compressor := newCompressor(t.stage.Packed)
	for p, records := range parts {
		if err := ctx.Err(); err != nil {
			return Output{}, err
		}
		raw := &stream.Counter{W: compressor.begin(stream.MapError(file.Write, wrapStoreError))}
		from.Partition = p
		err := t.partition(ctx, from, records, raw)
		if err := errors.Join(err, compressor.end(raw.N > 0)); err != nil {
			return Output{}, err
		}
		file.End()
	}
	doc, err := file.Finish()
	if err != nil {
		return Output{}, wrapStoreError(err)
	}
	result, _, err := storage.PutDoc(ctx, t.put, doc)
	if err == nil {
		t.w.Scratch.AddResult(result)
	}
	return Output{Result: result, Size: doc.Size()}, err
}

// partition writes the sorted records of partition from.Partition to w.
func (t *running) partition(ctx context.Context, from seedInputs, records io.Reader, w io.Writer) error {
	if t.stage.Combine == nil {
		_, err := io.CopyBuffer(w, records, make([]byte, programBuffer))
		return err
	}
	const role = "the combiner"
	buffered := bufio.NewWriterSize(w, programBuffer)
	check, err := shuffle.NewChecker(buffered, t.shuffleConfig(), from.Partition)
	if err != nil {
		return failedIn(role, err)
	}
	// The combiner may print its keys in any order, as awk's "for (k in sums)" does.
	cfg := t.shuffleConfig()
	cfg.Partitions = 1
	sorter := shuffle.NewSorter(t.r.scratch, cfg)
	defer sorter.Close() // scratch files are unlinked, so an error leaks nothing
	if err := t.program(ctx, role, t.stage.Combine, from, []io.Reader{records}, sorter); err != nil {
		return err
	}
	for _, sorted := range sorter.Partitions() {
		if _, err = io.CopyBuffer(check, sorted, make([]byte, programBuffer)); err == nil {
			err = errors.Join(check.Close(), buffered.Flush())
		}
	}
	if err != nil {
		return failedIn(role, err)
	}
	return nil
}

// merge merges the task's input shuffle files, partition by partition.
func (t *running) merge(ctx context.Context) (Output, error) {
	list := t.inputs.list[0]
	docs, err := t.inputs.documents(ctx, list)
	if err != nil {
		return Output{}, err
	}
	pieces := make([]piece, 0, len(docs)*t.stage.Partitions)
	for p := range t.stage.Partitions {
		for i, doc := range docs {
			pieces = append(pieces, pieceOf(list[i], doc, p))
		}
	}
	s, err := t.inputs.spool(ctx, pieces)
	if err != nil {
		return Output{}, err
	}
	defer s.Close() // scratch files are unlinked, so an error leaks nothing
	from := seedInputs{Inputs: cidsOf(t.inputs.list...)}
	return t.shuffle(ctx, from, func(yield func(int, io.Reader) bool) {
		n := len(docs)
		for p := range t.stage.Partitions {
			m, err := t.inputs.merger(s.readers(p*n, (p+1)*n))
			if err != nil {
				yield(p, stream.Fail(err))
				return
			}
			more := yield(p, m)
			_ = m.Close() // scratch files are unlinked, so an error leaks nothing
			if !more {
				return
			}
		}
	})
}
