package livelog

import (
	"bytes"
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/core/task/handover"
	"github.com/meshnode/meshnode/protocol"
)

// Buffer holds the tail of one run's output.
type Buffer struct {
	run   int64
	job   protocol.CID
	task  protocol.Key
	began time.Time
	limit int // the bytes that are kept at least

	mu      sync.Mutex
	tail    []byte
	dropped int64     // bytes before the tail
	ended   time.Time // zero while the run is in progress
	failed  string
	served  int64     // the offset up to which exact has returned the output
	polled  time.Time // when it was last called
}

// Write implements io.Writer. It never fails.
func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.tail = append(b.tail, p...)
	if excess := len(b.tail) - b.limit; excess > b.limit { // amortizes the copy
		b.dropped += int64(excess)
		b.tail = append(b.tail[:0], b.tail[excess:]...)
	}
	return len(p), nil
}

// from returns the output after offset. While the run is in progress, it holds back an unfinished
// line unless that is long, or is a progress bar.
func (b *Buffer) from(offset int64) Chunk {
	b.mu.Lock()
	defer b.mu.Unlock()
	c := b.chunk(max(offset, b.dropped+int64(len(b.tail)-b.limit)), b.limit)
	if lines := bytes.LastIndexByte(c.Text, '\n') + 1; !b.ended.IsZero() {
		c.Ended = true
		c.Failed = b.failed
		c.Took = b.ended.Sub(b.began)
	} else if len(c.Text)-lines < longLine && !b.redraws() {
		c.Text = c.Text[:lines]
	}
	return c
}

// redraws reports whether the unfinished line has a carriage return. The caller must hold mu.
func (b *Buffer) redraws() bool {
	last := bytes.LastIndexAny(b.tail, "\r\n")
	return last >= 0 && b.tail[last] == '\r'
}

// exact returns up to size bytes after offset, and reports whether more follow.
func (b *Buffer) exact(offset int64, size int) (c Chunk, more bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	c = b.chunk(offset, size)
	b.served = c.Offset + int64(len(c.Text))
	b.polled = time.Now()
	return c, b.served < b.dropped+int64(len(b.tail))
}

// awaited reports whether a follower that has polled since the given time lacks some of the output.
func (b *Buffer) awaited(since time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.polled.After(since) && b.served < b.dropped+int64(len(b.tail))
}

// chunk copies up to size of the kept bytes after offset. The caller must hold mu.
func (b *Buffer) chunk(offset int64, size int) Chunk {
	start := min(max(offset-b.dropped, 0), int64(len(b.tail)))
	rest := b.tail[start:]
	return Chunk{Run: b.run, Task: b.task, Offset: b.dropped + start, Text: slices.Clone(rest[:min(size, len(rest))])}
}

// end records the end of the run, and reports whether it has nothing to show.
func (b *Buffer) end(now time.Time, err error) (empty bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ended = now
	if err != nil {
		b.failed = protocol.Cut(err.Error(), protocol.MaxText/2)
	}
	if excess := len(b.tail) - b.limit; excess > 0 {
		b.dropped += int64(excess)
		b.tail = slices.Clone(b.tail[excess:])
	}
	return len(b.tail) == 0 && err == nil
}

func (b *Buffer) state() (ended time.Time, size int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.ended, len(b.tail)
}

// Tail returns what the node's next process needs to continue the stream.
func (b *Buffer) Tail() handover.Tail {
	b.mu.Lock()
	defer b.mu.Unlock()
	return handover.Tail{Number: b.run, Dropped: b.dropped, Bytes: slices.Clone(b.tail)}
}

// runs lists the buffers of one kind on a node.
type runs struct {
	mu   sync.Mutex
	last int64     // the number of the latest run
	all  []*Buffer // oldest first
}

// begin returns the buffer of a new run.
func (s *runs) begin(job protocol.CID, k protocol.Key, limit int) *Buffer {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.last = s.next(now)
	b := &Buffer{run: s.last, job: job, task: k, began: now, limit: limit}
	s.all = append(s.all, b)
	return b
}

// resume is like begin for a run whose stream an earlier process has begun.
func (s *runs) resume(script *handover.Script, from handover.Tail, limit int) *Buffer {
	b := &Buffer{
		run: from.Number, job: script.Job, task: script.Task, limit: limit, dropped: from.Dropped, tail: from.Bytes,
		began: time.Unix(0, script.Since),
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last = max(s.last, b.run)
	at, _ := slices.BinarySearchFunc(s.all, b.run, func(other *Buffer, run int64) int { return cmp.Compare(other.run, run) })
	s.all = slices.Insert(s.all, at, b)
	return b
}

// next returns a run number that was not used before a restart either.
func (s *runs) next(now time.Time) int64 { return max(s.last+1, now.UnixNano()) }

// of returns the buffers of a job's runs, and the lowest number of any run.
func (s *runs) of(job protocol.CID) (out []*Buffer, oldest int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	oldest = s.next(time.Now())
	if len(s.all) > 0 {
		oldest = s.all[0].run
	}
	for _, b := range s.all {
		if b.job == job {
			out = append(out, b)
		}
	}
	return out, oldest
}
