package livelog

import (
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/task/handover"
	"github.com/meshnode/meshnode/protocol"
)

// MaxOutput is how far a follower may fall behind a script's output before it misses some.
const MaxOutput = 1 << 20

// OutputCall asks a node for the new output of a job's running scripts. Unlike Call, it carries
// exact bytes, and its response has a chunk for every run in progress and for no other.
var OutputCall = protocol.Call[Request, Response]{Number: 44, Name: "output"}

// Outputs holds the live output of the scripts that run on one node; see package shellcmd. A follower
// reads the rest of an ended run from its result. The zero value is ready to use.
type Outputs struct{ runs }

// Begin returns the buffer of a new run, which the caller must pass to End.
func (s *Outputs) Begin(job protocol.CID, k protocol.Key) *Buffer { return s.begin(job, k, MaxOutput) }

// Resume is like Begin for a script that an earlier process has handed over.
func (s *Outputs) Resume(script *handover.Script) *Buffer {
	return s.resume(script, script.LiveOutput, MaxOutput)
}

// Drain gives a follower a moment to read the rest of a run that has no result.
func (s *Outputs) Drain(ctx context.Context, run *Buffer) {
	const timeout, poll = time.Second, 20 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for since := time.Now().Add(-timeout); run.awaited(since); {
		if !lifetime.Sleep(ctx, poll) {
			return
		}
	}
}

// End drops the buffer of a run.
func (s *Outputs) End(run *Buffer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = slices.DeleteFunc(s.all, func(b *Buffer) bool { return b == run })
}

// Serve is the handler of OutputCall.
func (s *Outputs) Serve(_ context.Context, _ peer.ID, q *Request) (*Response, error) {
	a, room, offsets := &Response{}, maxResponse, q.offsets()
	buffers, _ := s.of(q.Job)
	for _, b := range buffers[:min(len(buffers), MaxRuns)] {
		c, more := b.exact(offsets[b.run], min(room, maxTail))
		a.Chunks, a.More, room = append(a.Chunks, c), a.More || more, room-len(c.Text)
	}
	return a, nil
}
