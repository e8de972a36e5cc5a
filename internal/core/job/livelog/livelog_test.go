package livelog

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// A follower gets whole lines and long unfinished ones. If it falls far behind, it gets the tail.
func TestBuffer(t *testing.T) {
	var all Buffers
	b := all.Begin("job", protocol.Key{})
	write := func(text string) {
		if n, err := b.Write([]byte(text)); n != len(text) || err != nil {
			t.Fatalf("wrote %d, %v", n, err)
		}
	}
	read := func(at int64, text string, offset int64) int64 {
		t.Helper()
		c := b.from(at)
		if string(c.Text) != text || c.Offset != offset {
			t.Errorf("from %d: got %.40q (%d bytes) at %d, want %.40q at %d", at, c.Text, len(c.Text), c.Offset, text, offset)
		}
		return c.Offset + int64(len(c.Text))
	}
	write("one\nhalf")
	at := read(0, "one\n", 0)
	at = read(at, "", 4)
	write(" a line\n")
	at = read(at, "half a line\n", 4)
	bar := strings.Repeat("#", longLine)
	write(bar)
	at = read(at, bar, at)
	write(strings.Repeat("0123456789abcde\n", maxTail/4))
	c := b.from(at)
	if end := at + maxTail*4; len(c.Text) != maxTail || c.Offset+maxTail != end {
		t.Errorf("got %d bytes at %d, want the %d before %d", len(c.Text), c.Offset, maxTail, end)
	}
	all.End(b, errors.New("why"))
	if c := b.from(c.Offset + maxTail); !c.Ended || c.Failed != "why" || len(c.Text) != 0 {
		t.Errorf("the last chunk is %+v", c)
	}
}

// An ended run is dropped at once if it has no output, and otherwise by count and by age. A run in
// progress is never dropped.
func TestEndedRunsAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all Buffers
		running := all.Begin("job", protocol.Key{Index: 1})
		check := func(when string, want int) {
			t.Helper()
			if got, _ := all.of("job"); len(got) != want || got[0] != running {
				t.Errorf("%s: %d buffers, want %d, starting with the run in progress", when, len(got), want)
			}
		}
		all.End(all.Begin("job", protocol.Key{Index: 2}), nil)
		check("after a run without output", 1)
		for i := range 2 * maxEnded {
			b := all.Begin("job", protocol.Key{Index: i})
			fmt.Fprintln(b, i)
			all.End(b, nil)
		}
		check("after many runs", 1+maxEnded)
		time.Sleep(2 * keepEnded)
		all.End(all.Begin("other", protocol.Key{}), errors.New("it failed"))
		check("much later", 1)
		if got, _ := all.of("other"); len(got) != 1 {
			t.Error("a run that failed without output was dropped")
		}
	})
}

func TestServeFollowsCursors(t *testing.T) {
	var all Buffers
	job := protocol.CID("job")
	partlyRead, complete := all.Begin(job, protocol.Key{}), all.Begin(job, protocol.Key{Index: 1})
	fmt.Fprint(partlyRead, "old\nnew\n")
	fmt.Fprint(complete, "read\n")
	all.End(complete, nil)
	fmt.Fprint(all.Begin("other", protocol.Key{}), "unrelated\n")
	a, err := all.Serve(t.Context(), "", &Request{Job: job, Cursors: []Cursor{{partlyRead.run, 4}, {complete.run, Complete}}})
	if err != nil || len(a.Chunks) != 1 || string(a.Chunks[0].Text) != "new\n" || a.Running != 1 || a.More {
		t.Errorf("got %+v, %v", a, err)
	}
}

// A script's follower gets exact bytes in pieces, and nothing of a run that has ended.
func TestDrainWaitsOnlyForAFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all Outputs
		b, began := all.Begin("job", protocol.Key{}), time.Now()
		fmt.Fprint(b, "first")
		all.Drain(t.Context(), b)
		_, _ = all.Serve(t.Context(), "", &Request{Job: "job"})
		fmt.Fprint(b, "last")
		const delay = 200 * time.Millisecond
		time.AfterFunc(delay-1, func() { _, _ = all.Serve(t.Context(), "", &Request{Job: "job"}) })
		if all.Drain(t.Context(), b); time.Since(began) != delay {
			t.Errorf("draining took %s, want %s", time.Since(began), delay)
		}
	})
}

func TestOutputs(t *testing.T) {
	var all Outputs
	b := all.Begin("job", protocol.Key{})
	fmt.Fprint(b, strings.Repeat("x", maxTail), "half")
	a, _ := all.Serve(t.Context(), "", &Request{Job: "job"})
	if len(a.Chunks) != 1 || len(a.Chunks[0].Text) != maxTail || !a.More {
		t.Fatalf("the first response has %d chunks, and More is %v", len(a.Chunks), a.More)
	}
	q := &Request{Job: "job", Cursors: []Cursor{{a.Chunks[0].Run, maxTail}}}
	if a, _ = all.Serve(t.Context(), "", q); string(a.Chunks[0].Text) != "half" || a.More {
		t.Errorf("the second response is %+v", a)
	}
	all.End(b)
	if a, _ = all.Serve(t.Context(), "", q); len(a.Chunks) > 0 {
		t.Errorf("after the end, the response is %+v", a)
	}
}

func TestProgressBarIsNotHeld(t *testing.T) {
	for text, want := range map[string]string{"a\n\r1%": "a\n\r1%", "a\r\nb": "a\r\n"} {
		b := &Buffer{tail: []byte(text), limit: 100}
		if got := b.from(0).Text; string(got) != want {
			t.Errorf("of %q, it shows %q", text, got)
		}
	}
}
