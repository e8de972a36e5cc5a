package task

import (
	"bytes"
	"context"
	"io"
	"sync/atomic"

	"github.com/meshnode/meshnode/protocol"
)

// tabs tracks whether reducers and combiners get a tab after a key that has no value.
type tabs struct {
	added bool
	bare  atomic.Bool // a reducer or combiner read a line without a tab
}

const tabsNote = "meshnode: the program failed after reading lines without a TAB; retrying with a TAB after each key, as Hadoop Streaming does\n"

// runWithTabs runs the task, and retries it with tabs added if a program failed after reading lines
// without one. Hadoop Streaming always writes the tab, and programs written for it split each line
// there. Other programs, such as uniq, need the lines unchanged.
func (t *running) runWithTabs(ctx context.Context, run func(context.Context) (Output, error)) (Output, error) {
	out, err := run(ctx)
	mayNeedTabs := exited(err) && t.tabs.bare.Load()
	if !mayNeedTabs || ctx.Err() != nil {
		return out, err
	}
	_, _ = t.log.Write([]byte(tabsNote)) // never fails
	t.tabs.added = true
	t.counters.reset()
	return run(ctx)
}

// keyed wraps the input of a reducer or combiner in a tabReader. The input of any other program is
// returned unchanged.
func (t *running) keyed(p *protocol.Program, lines io.Reader) io.Reader {
	stage := t.stage // the stage that framed the records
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

// tabReader detects lines without a tab or, on the retry, adds one to them.
type tabReader struct {
	r    io.Reader
	tabs *tabs

	tab  bool   // the current line has a tab
	buf  []byte // lines with tabs added
	rest []byte // unread part of buf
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
			return 0, err // if there was data to return first, the next read repeats the error
		}
	}
	n := copy(p, t.rest)
	t.rest = t.rest[n:]
	return n, nil
}

// each calls give for every line of data. The first and last lines may continue in other chunks.
// Bare is true for a line that ends in this chunk and has no tab.
func (t *tabReader) each(data []byte, give func(text []byte, bare bool)) {
	for text := range bytes.Lines(data) {
		ended, tab := text[len(text)-1] == '\n', t.tab || bytes.IndexByte(text, '\t') >= 0
		give(text, ended && !tab)
		t.tab = tab && !ended
	}
}
