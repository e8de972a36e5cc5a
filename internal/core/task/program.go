package task

import (
	"bufio"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/meshnode/meshnode/internal/core/task/program"
	"github.com/meshnode/meshnode/internal/core/task/secret"
	"github.com/meshnode/meshnode/protocol"
)

// programBuffer is the buffer size for a program's input and output. minBuffer is the smallest
// input buffer, for tasks with little input.
const (
	programBuffer = 64 << 10
	minBuffer     = 256
)

// inputBuffer returns the size of a program's input buffer. It is no larger than the split, because
// thousands of tiny tasks would otherwise spend their time zeroing memory.
func (t *running) inputBuffer() int {
	size := int64(0)
	for _, r := range t.inputs.split.Ranges {
		size += r.Length
	}
	if size == 0 {
		return programBuffer
	}
	return int(min(max(size, minBuffer), programBuffer))
}

// seedInputs identifies the input of a program run. Runs of the same program on the same input get
// the same seed, in any job.
type seedInputs struct {
	_         struct{} `cbor:",toarray"`
	Ranges    []protocol.Range
	Inputs    []protocol.CID
	Partition int
}

func seed(p *protocol.Program, from seedInputs) [32]byte {
	return sha256.Sum256(append(protocol.Encode(p), protocol.Encode(from)...))
}

// program runs p on streams. A program that reads a single stream is skipped if the stream is
// empty, unless it generates data. Role identifies the program in error messages, and is "" for a step.
func (t *running) program(ctx context.Context, role string, p *protocol.Program, from seedInputs, streams []io.Reader, out io.Writer) error {
	sink := &faultWriter{w: out}
	sources := make([]*faultReader, len(streams))
	streams = slices.Clone(streams)
	for i, r := range streams {
		sources[i] = &faultReader{r: r}
		streams[i] = sources[i]
	}
	if !TakesStreams(p) {
		sources = []*faultReader{{r: io.MultiReader(streams...)}}
		buffered := bufio.NewReaderSize(sources[0], t.inputBuffer())
		_, err := buffered.Peek(1)
		isEmpty := errors.Is(err, io.EOF) && sources[0].err == nil
		switch {
		case isEmpty && !t.generates(p):
			return nil
		case !isEmpty && err != nil:
			return failedIn(role, err)
		}
		streams = []io.Reader{t.keyed(p, buffered)}
	}
	if t.w.Manifest.Items > 0 {
		sink.w = io.MultiWriter(out, t.itemWriter())
	}
	if t.writesResult(p) {
		sink.w = secret.Guard(sink.w, t.secrets.Secrets)
	}
	log, err := t.startComparable(ctx, p, from, streams, sink)
	t.log.Append(log)
	for _, source := range sources {
		if source.err != nil {
			return failedIn(role, source.err) // the input was truncated, so the program's outcome is irrelevant
		}
	}
	switch {
	case sink.err != nil:
		return failedIn(role, sink.err)
	case err != nil:
		return failedIn(role, err)
	}
	return nil
}

// writesResult reports whether p's output is stored, and not only read by the next step.
func (a *assignment) writesResult(p *protocol.Program) bool {
	for i := range len(a.stage.Steps) - 1 {
		if p == &a.stage.Steps[i] {
			return false
		}
	}
	return true
}

// generates reports whether p is the first step of a stage that has no input.
func (a *assignment) generates(p *protocol.Program) bool {
	return a.stage.Generates && len(a.stage.Steps) > 0 && p == &a.stage.Steps[0]
}

// start runs p according to its kind and returns its log.
func (t *running) start(ctx context.Context, p *protocol.Program, from seedInputs, streams []io.Reader, out io.Writer) ([]byte, error) {
	launch, ok := t.r.Launchers[p.Kind]
	if !ok {
		return nil, &program.Error{Kind: protocol.FailHost, Text: fmt.Sprintf("this node runs no %s programs", p.Kind)}
	}
	return launch(ctx, &Launch{Work: &t.w, Stage: t.stage, Program: p, Streams: streams, Out: out, Blocks: t.get, t: t, from: from})
}

// stderrWriter returns the writer that receives a function's log as it is written.
func (t *running) stderrWriter() io.Writer {
	if t.w.LiveLog == nil {
		return t.counters.writer()
	}
	return io.MultiWriter(t.counters.writer(), t.w.LiveLog)
}
