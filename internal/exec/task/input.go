package task

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/meshnode/meshnode/internal/dataflow/shuffle"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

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
func (t *running) open(ctx context.Context) (*taskInput, error) {
	in := &taskInput{}
	var err error
	switch {
	case t.stage.IsSource():
		err = t.openSplit(ctx, in)
	case t.stage.Kind == protocol.ReduceStage:
		err = t.openPartition(ctx, in)
	default:
		in.from.Inputs = cidsOf(t.list...)
		for i, list := range t.list {
			in.streams = append(in.streams, t.files(ctx, t.spans[i].Stage, list))
		}
		if t.stage.Kind == protocol.MapStage {
			in.streams = []io.Reader{io.MultiReader(in.streams...)}
		}
	}
	in.from.Inputs = append(in.from.Inputs, cidsOf(t.sideInputs...)...)
	if err != nil {
		in.close()
		return nil, err
	}
	return in, nil
}

func (t *running) openSplit(ctx context.Context, in *taskInput) error {
	table := t.stage.Splits
	split, err := t.r.splits.Find(ctx, t.get, table, t.w.Task.Index)
	if err != nil {
		return t.get.failure(table, err)
	}
	if files := smallFiles(split.Ranges); len(files) > 1 { // avoids a round trip per file
		t.r.cfg.Inputs.Prefetch(ctx, files, t.w.Inputs)
	}
	root := table // blamed for a malformed split that names no file
	if len(split.Ranges) > 0 {
		root = split.Ranges[0].File
	}
	in.from.Ranges = split.Ranges
	t.split = split
	r := t.readSplit(ctx, split)
	in.closers = append(in.closers, r)
	in.streams = []io.Reader{t.get.reader(root, r)}
	return nil
}

// readSplit opens a split. It stores the leaves only if neighboring tasks share most of them, which
// would otherwise cross the network once for each.
func (t *running) readSplit(ctx context.Context, split storage.Split) io.ReadCloser {
	var get storage.Getter = t.get
	if slices.ContainsFunc(split.Ranges, storage.SelfContained) {
		get = leafStreamer{t.get, t.r.cfg.Inputs.Streamer(t.w.Inputs)}
	}
	return t.r.splits.Open(ctx, get, split)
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
func (t *running) openPartition(ctx context.Context, in *taskInput) error {
	p := t.w.Task.Index
	in.from.Inputs = cidsOf(t.list...)
	in.from.Partition = p
	var pieces []piece
	var ends []int // end index of each stage's pieces
	for _, list := range t.list {
		docs, err := t.documents(ctx, list)
		if err != nil {
			return err
		}
		for i, doc := range docs {
			pieces = append(pieces, pieceOf(list[i], doc, p))
		}
		ends = append(ends, len(pieces))
	}
	if len(t.stage.Steps) == 0 || !takesStreams(&t.stage.Steps[0]) {
		ends = []int{len(pieces)}
	}
	s, err := t.spool(ctx, pieces)
	if err != nil {
		return err
	}
	in.closers = append(in.closers, s)
	begin := 0
	for _, end := range ends {
		m, err := t.merger(s.readers(begin, end))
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
func (t *running) merger(sources []io.Reader) (io.ReadCloser, error) {
	from := &t.w.Manifest.Stages[t.stage.From[0]]
	if from.By == protocol.ByTurns {
		return io.NopCloser(shuffle.Concat(formatOf(from), sources)), nil
	}
	return shuffle.NewMerger(t.r.scratch, formatOf(from), sources)
}

// files returns a reader that concatenates results of a stage, opening each on demand.
func (t *running) files(ctx context.Context, stage int, list []protocol.Input) io.Reader {
	t.r.cfg.Inputs.Prefetch(ctx, cidsOf(list), list)
	return &fileReader{ctx: ctx, t: t, todo: list, lines: !t.w.Manifest.Stages[stage].Pairs}
}

// fileReader concatenates results. If they hold lines, it adds any missing final newline, so that
// two records never merge.
type fileReader struct {
	ctx   context.Context // stored because Read takes no context
	t     *running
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
			file, err := storage.NewFile(f.ctx, f.t.get, f.todo[0].CID)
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

func (f *fileReader) failure(err error) error { return f.t.get.failure(f.todo[0].CID, err) }

// openSideInput returns a reader for all results of the i-th side input stage.
func (t *running) openSideInput(ctx context.Context, i int) (io.ReadCloser, error) {
	if i < 0 || i >= len(t.sideInputs) {
		return nil, fmt.Errorf("the stage has %d side inputs, but number %d was requested", len(t.sideInputs), i)
	}
	return io.NopCloser(t.files(ctx, t.stage.Beside[i], t.sideInputs[i])), nil
}

// partitioner returns the partitioner for the task's output.
func (t *running) partitioner(ctx context.Context) (shuffle.Partitioner, error) {
	switch t.stage.By {
	case protocol.ByHash:
		return shuffle.Hash{}, nil
	case protocol.ByIndex:
		return shuffle.Index{}, nil
	case protocol.ByTurns:
		return shuffle.Deal{Task: t.w.Task.Index}, nil
	}
	r, err := t.openSideInput(ctx, len(t.sideInputs)-1)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	splitters, err := readSplitters(r, t.stage.Partitions)
	if err != nil {
		return nil, err
	}
	if t.stage.By == protocol.BySpread {
		return shuffle.NewSpread(splitters, t.w.Task.Index, t.stage.Tasks)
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
