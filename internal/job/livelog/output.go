package livelog

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// MaxOutput is how far a follower may fall behind a script's output before it misses some.
const MaxOutput = 1 << 20

// OutputCall asks a node for the new output of a job's running scripts. Unlike Call, it carries
// exact bytes, and its response has a chunk for every run in progress and for no other.
var OutputCall = protocol.Call[Request, Response]{Number: 44, Name: "output"}

// Output holds the tail of a running script's live output; see package shellcmd.
type Output struct {
	run  int64
	job  protocol.CID
	task protocol.Key

	mu      sync.Mutex
	tail    []byte
	dropped int64 // bytes before the tail
}

// Write implements io.Writer. It never fails.
func (o *Output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.tail = append(o.tail, p...)
	if excess := len(o.tail) - MaxOutput; excess > MaxOutput { // amortizes the copy
		o.dropped += int64(excess)
		o.tail = append(o.tail[:0], o.tail[excess:]...)
	}
	return len(p), nil
}

// from returns up to limit bytes after offset, and reports whether more follow.
func (o *Output) from(offset int64, limit int) (c Chunk, more bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	start := min(max(offset-o.dropped, 0), int64(len(o.tail)))
	rest := o.tail[start:]
	return Chunk{Run: o.run, Task: o.task, Offset: o.dropped + start, Text: slices.Clone(rest[:min(limit, len(rest))])}, len(rest) > limit
}

// Outputs holds the output of the scripts that run on one node. A follower reads the rest of an
// ended run from its result. The zero value is ready to use.
type Outputs struct {
	mu      sync.Mutex
	lastRun int64
	all     []*Output // oldest first
}

// Begin returns the buffer of a new run, which the caller must pass to End.
func (s *Outputs) Begin(job protocol.CID, k protocol.Key) *Output {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastRun = max(s.lastRun+1, time.Now().UnixNano()) // not used before a restart either
	o := &Output{run: s.lastRun, job: job, task: k}
	s.all = append(s.all, o)
	return o
}

// End drops the buffer of a run.
func (s *Outputs) End(run *Output) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = slices.DeleteFunc(s.all, func(o *Output) bool { return o == run })
}

// Serve is the handler of OutputCall.
func (s *Outputs) Serve(_ context.Context, _ peer.ID, q *Request) (*Response, error) {
	offsets := make(map[int64]int64, len(q.Cursors))
	for _, c := range q.Cursors {
		offsets[c.Run] = c.Offset
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	a, room := &Response{}, maxResponse
	for _, o := range s.all {
		if o.job != q.Job || len(a.Chunks) == MaxRuns {
			continue
		}
		c, more := o.from(offsets[o.run], min(room, maxTail))
		a.Chunks, a.More, room = append(a.Chunks, c), a.More || more, room-len(c.Text)
	}
	return a, nil
}
