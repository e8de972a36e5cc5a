package task

import (
	"bytes"
	"context"
	"io"
	"sync/atomic"

	"github.com/meshnode/meshnode/protocol"
)

// tabs is whether reducers and combiners get a TAB behind each key, also behind one
// that is the whole line.
type tabs struct {
	added bool
	bare  atomic.Bool // a line without a TAB was read by one of them
}

const tabsNote = "meshnode: the program failed, and had read lines without a TAB: it is run again with a TAB behind each key, as Hadoop Streaming does\n"

// runWithTabs runs the task, once more with TABs where a program has failed that got
// lines without. Hadoop Streaming always writes them, and programs that were made for
// it split each line there; others, like uniq, take the lines as they are.
func (t *running) runWithTabs(ctx context.Context, run func(context.Context) (Output, error)) (Output, error) {
	out, err := run(ctx)
	if err == nil || !t.tabs.bare.Load() || !exited(err) || ctx.Err() != nil {
		return out, err
	}
	_, _ = t.log.Write([]byte(tabsNote)) // it never fails
	t.tabs.added = true
	t.counters.reset()
	return run(ctx)
}

// keyed is what a program reads that gets sorted lines: a reducer or a combiner.
func (t *running) keyed(p *protocol.Program, lines io.Reader) io.Reader {
	stage := t.stage // that framed the records
	if p != stage.Combine {
		if stage.Kind != protocol.ReduceStage || p != &stage.Steps[0] {
			return lines
		}
		stage = &t.w.Manifest.Stages[stage.From[0]]
	}
	if stage.Pairs || !t.isStreaming(p) {
		return lines
	}
	return &tabReader{r: lines, tabs: &t.tabs}
}

// tabReader looks for lines without a TAB, or gives them one.
type tabReader struct {
	r    io.Reader
	tabs *tabs

	tab  bool   // the line that was begun has one
	buf  []byte // lines with what was added
	rest []byte // of buf, to be given
	in   []byte
}

func (t *tabReader) Read(p []byte) (int, error) {
	if !t.tabs.added {
		n, err := t.r.Read(p)
		if !t.tabs.bare.Load() {
			t.each(p[:n], func(_ []byte, bare bool) {
				if bare {
					t.tabs.bare.Store(true)
				}
			})
		}
		return n, err
	}
	if len(p) == 0 {
		return 0, nil
	}
	if t.in == nil {
		t.in = make([]byte, programBuffer)
	}
	for len(t.rest) == 0 {
		n, err := t.r.Read(t.in)
		t.buf = t.buf[:0]
		t.each(t.in[:n], func(text []byte, bare bool) {
			t.buf = append(t.buf, text...)
			if bare {
				t.buf = append(t.buf[:len(t.buf)-1], '\t', '\n')
			}
		})
		if t.rest = t.buf; err != nil && len(t.rest) == 0 {
			return 0, err // which comes again, where there was something to give first
		}
	}
	n := copy(p, t.rest)
	t.rest = t.rest[n:]
	return n, nil
}

// each gives the lines of data, of which the first may have begun and the last may end
// in other data. Bare are those that end here without a TAB.
func (t *tabReader) each(data []byte, give func(text []byte, bare bool)) {
	for len(data) > 0 {
		end := bytes.IndexByte(data, '\n') + 1
		text := data
		if end > 0 {
			text = data[:end]
		}
		t.tab = t.tab || bytes.IndexByte(text, '\t') >= 0
		give(text, end > 0 && !t.tab)
		if end > 0 {
			t.tab = false
		}
		data = data[len(text):]
	}
}
