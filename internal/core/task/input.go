package task

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/task/shuffle"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// inputs finds and reads what a task consumes: a split of a file, the results of earlier stages, or a
// partition of their shuffle.
//
// The method group must be called first, and its lists never change afterward. The fields split and
// spooled are set while the input is opened, before any program starts. After that, all methods that
// only read are safe for concurrent use. An input that cannot be read gives a *Failed that names it.
type inputs struct {
	*assignment
	get *Tracker

	spans      []protocol.Span    // the tasks whose results are read
	list       [][]protocol.Input // their results, by span
	sideInputs [][]protocol.Input // the side inputs, by stage

	split   storage.Split // empty unless the task reads a split
	spooled int64         // bytes of fetched partitions
	waited  atomic.Int64  // see Output.InputWait
}

// noteWait records that the task has waited for input since began.
func (src *inputs) noteWait(began time.Time) { src.waited.Add(int64(time.Since(began))) }

// timed returns a reader whose reads count as waiting for input.
func (src *inputs) timed(r io.Reader) io.Reader {
	return stream.Func(func(p []byte) (int, error) {
		defer src.noteWait(time.Now())
		return r.Read(p)
	})
}

// group divides the task's inputs by span and side input. It rejects a wrong number of inputs,
// which would produce a wrong result.
func (src *inputs) group() error {
	list, beside := protocol.Reads(src.w.Manifest.Stages, src.w.Task)
	rest, want := src.w.Inputs, 0
	if src.stage.IsSource() && len(rest) > 0 {
		rest, want = rest[1:], 1
	}
	for _, spans := range [][]protocol.Span{list, beside} {
		for _, s := range spans {
			want += s.Count
		}
	}
	if len(src.w.Inputs) != want {
		return fmt.Errorf("received %d inputs but expected %d", len(src.w.Inputs), want)
	}
	deal := func(spans []protocol.Span) (out [][]protocol.Input) {
		for _, s := range spans {
			out = append(out, rest[:s.Count])
			rest = rest[s.Count:]
		}
		return out
	}
	src.spans = list
	src.list = deal(list)
	src.sideInputs = deal(beside)
	return nil
}

// bytesRead returns the size of the task's input. A concat task reads none of its inputs.
func (src *inputs) bytesRead() int64 {
	n, whole := src.spooled, src.sideInputs
	if src.stage.Kind == protocol.MapStage || src.stage.Kind == protocol.ZipStage {
		whole = slices.Concat(src.list, src.sideInputs)
	}
	for _, r := range src.split.Ranges {
		n += r.Length
	}
	for _, in := range slices.Concat(whole...) {
		n += in.Size
	}
	return n
}

// taskInput is the input of a task's first step.
type taskInput struct {
	streams []io.Reader // one stream, or one per stage if stages are read in parallel
	from    seedInputs
	closers []io.Closer
}

func (in *taskInput) close() {
	for _, c := range in.closers {
		_ = c.Close() // nothing was written, and scratch files are unlinked
	}
}

// open opens the task's input: a split, earlier results in sequence or in parallel, or one merged
// partition of a shuffle.
func (src *inputs) open(ctx context.Context) (*taskInput, error) {
	in := &taskInput{}
	var err error
	switch {
	case src.stage.IsSource():
		err = src.openSplit(ctx, in)
	case src.stage.Kind == protocol.ReduceStage:
		err = src.openPartition(ctx, in)
	default:
		in.from.Inputs = cidsOf(src.list...)
		for i, list := range src.list {
			in.streams = append(in.streams, src.files(ctx, src.spans[i].Stage, list))
		}
		if src.stage.Kind == protocol.MapStage {
			in.streams = []io.Reader{io.MultiReader(in.streams...)}
		}
	}
	in.from.Inputs = append(in.from.Inputs, cidsOf(src.sideInputs...)...)
	if err != nil {
		in.close()
		return nil, err
	}
	return in, nil
}

func (src *inputs) openSplit(ctx context.Context, in *taskInput) error {
	defer src.noteWait(time.Now())
	table := src.stage.Splits
	split, err := src.r.splits.Find(ctx, src.get, table, src.w.Manifest.SplitOf(src.w.Task))
	if err != nil {
		return src.get.Failure(table, err)
	}
	if files := smallFiles(split.Ranges); len(files) > 1 { // avoids a round trip per file
		src.r.cfg.Inputs.Prefetch(ctx, files, src.w.Inputs)
	}
	root := table // blamed for a malformed split that names no file
	if len(split.Ranges) > 0 {
		root = split.Ranges[0].File
	}
	in.from.Ranges = split.Ranges
	src.split = split
	r := src.readSplit(ctx, split)
	in.closers = append(in.closers, r)
	in.streams = []io.Reader{src.timed(src.get.Reader(root, r))}
	return nil
}

// readSplit opens a split. It stores the leaves only if neighboring tasks share most of them, which
// would otherwise cross the network once for each.
func (src *inputs) readSplit(ctx context.Context, split storage.Split) io.ReadCloser {
	var get storage.Getter = src.get
	if slices.ContainsFunc(split.Ranges, storage.SelfContained) {
		get = leafStreamer{src.get, src.r.cfg.Inputs.Streamer(src.w.Inputs)}
	}
	return src.r.splits.Open(ctx, get, split)
}

// smallFiles returns the small files of a split. They are worth fetching in a batch.
func smallFiles(ranges []protocol.Range) []protocol.CID {
	var out []protocol.CID
	for _, r := range ranges {
		if r.File.Codec() == protocol.CodecRaw && !storage.SelfContained(r) {
			out = append(out, r.File)
		}
	}
	return out
}

// openPartition merges the task's partition of all input shuffle files. If the first step reads
// several streams, each input stage is merged separately.
func (src *inputs) openPartition(ctx context.Context, in *taskInput) error {
	p := src.w.Task.Index
	in.from.Inputs = cidsOf(src.list...)
	in.from.Partition = p
	var pieces []piece
	var ends []int // end index of each stage's pieces
	for _, list := range src.list {
		docs, err := src.documents(ctx, list)
		if err != nil {
			return err
		}
		for i, doc := range docs {
			pieces = append(pieces, pieceOf(list[i], doc, p))
		}
		ends = append(ends, len(pieces))
	}
	if len(src.stage.Steps) == 0 || !TakesStreams(&src.stage.Steps[0]) {
		ends = []int{len(pieces)}
	}
	s, err := src.spool(ctx, pieces)
	if err != nil {
		return err
	}
	in.closers = append(in.closers, s)
	begin := 0
	for _, end := range ends {
		m, err := src.merger(s.readers(begin, end))
		if err != nil {
			return err
		}
		in.closers = append(in.closers, m)
		in.streams = append(in.streams, m)
		begin = end
	}
	return nil
}

// merger merges sorted partitions of the input stages.
func (src *inputs) merger(sources []io.Reader) (io.ReadCloser, error) {
	from := &src.w.Manifest.Stages[src.stage.From[0]]
	if from.By == protocol.ByTurns {
		return io.NopCloser(shuffle.Concat(formatOf(from), sources)), nil
	}
	return shuffle.NewMerger(src.r.scratch, formatOf(from), sources)
}

// files returns a reader that concatenates results of a stage, opening each on demand.
func (src *inputs) files(ctx context.Context, stage int, list []protocol.Input) io.Reader {
	defer src.noteWait(time.Now())
	src.r.cfg.Inputs.Prefetch(ctx, cidsOf(list), list)
	return src.timed(&fileReader{ctx: ctx, in: src, todo: list, lines: !src.w.Manifest.Stages[stage].Pairs})
}

// fileReader concatenates results. If they hold lines, it adds any missing final newline, so that
// two records never merge.
type fileReader struct {
	ctx   context.Context // stored because Read takes no context
	in    *inputs
	todo  []protocol.Input
	lines bool

	file *storage.File
	last byte
}

func (f *fileReader) Read(p []byte) (int, error) {
	for len(p) > 0 {
		if f.file == nil {
			if len(f.todo) == 0 {
				return 0, io.EOF
			}
			file, err := storage.NewFile(f.ctx, f.in.get, f.todo[0].CID)
			if err != nil {
				return 0, f.failure(err)
			}
			file.ReadAheadUntil(file.Size())
			f.file, f.last = file, '\n'
		}
		n, err := f.file.Read(p)
		switch {
		case n > 0:
			f.last = p[n-1]
			return n, nil
		case err != nil && err != io.EOF: // io.EOF is never wrapped
			return 0, f.failure(err)
		case err == io.EOF:
			f.file, f.todo = nil, f.todo[1:]
			if f.lines && f.last != '\n' {
				p[0] = '\n'
				return 1, nil
			}
		}
	}
	return 0, nil
}

func (f *fileReader) failure(err error) error { return f.in.get.Failure(f.todo[0].CID, err) }

// openSideInput returns a reader for all results of the i-th side input stage.
func (src *inputs) openSideInput(ctx context.Context, i int) (io.ReadCloser, error) {
	if i < 0 || i >= len(src.sideInputs) {
		return nil, fmt.Errorf("the stage has %d side inputs, but number %d was requested", len(src.sideInputs), i)
	}
	return io.NopCloser(src.files(ctx, src.stage.Beside[i], src.sideInputs[i])), nil
}

// partitioner returns the partitioner for the task's output.
func (src *inputs) partitioner(ctx context.Context) (shuffle.Partitioner, error) {
	switch src.stage.By {
	case protocol.ByHash:
		return shuffle.Hash{}, nil
	case protocol.ByIndex:
		return shuffle.Index{}, nil
	case protocol.ByTurns:
		return shuffle.Deal{Task: src.w.Task.Index}, nil
	}
	r, err := src.openSideInput(ctx, len(src.sideInputs)-1)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	splitters, err := readSplitters(r, src.stage.Partitions)
	if err != nil {
		return nil, err
	}
	if src.stage.By == protocol.BySpread {
		return shuffle.NewSpread(splitters, src.w.Task.Index, src.stage.Tasks)
	}
	return shuffle.NewRange(splitters)
}

// errSplitters reports invalid splitters, which are a bug in the job's own stages.
var errSplitters = errors.New("the side input does not hold valid splitters for the partitions")

func cidsOf(lists ...[]protocol.Input) []protocol.CID {
	var out []protocol.CID
	for _, list := range lists {
		for _, in := range list {
			out = append(out, in.CID)
		}
	}
	return out
}
