// Package livelog lets other nodes follow what a task writes to standard error while it runs.
//
// A worker keeps the tail of each run's output in a [Buffers] until shortly after the run ends, and
// followers poll it with [Call]. The complete log is stored separately when the task ends. All
// methods are safe for concurrent use.
package livelog

import (
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/task/handover"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxTail is how much of one run's output is kept.
	maxTail = 64 << 10
	// keepEnded is how long the output of an ended run is kept. It exceeds the longest interval
	// between two polls.
	keepEnded = 15 * time.Second
	// maxEnded and maxEndedBytes bound the ended runs that are kept, and their output.
	maxEnded      = 1024
	maxEndedBytes = 4 << 20
	// maxResponse bounds the output in one response.
	maxResponse = 256 << 10
	// longLine is the length at which an unfinished line, such as a progress bar, is sent anyway.
	longLine = 4 << 10
	// MaxRuns exceeds the number of runs that can be running or recently ended on one node.
	MaxRuns = 4096
	// Complete is the offset of a run that has ended and whose output has been read.
	Complete = -1
)

// Call asks a node for the new output of a job's tasks.
var Call = protocol.Call[Request, Response]{Number: 24, Name: "said"}

// Request is the request of Call.
type Request struct {
	Job     protocol.CID `cbor:"1,keyasint"`
	Cursors []Cursor     `cbor:"2,keyasint,omitempty"` // other runs are read from their start
}

// Cursor is how much of a run's output the follower has read.
type Cursor struct {
	Run    int64 `cbor:"1,keyasint"`
	Offset int64 `cbor:"2,keyasint"` // in bytes, or Complete
}

// Bounded implements protocol.Question.
func (q Request) Bounded() bool { return q.Job.Defined() && len(q.Cursors) <= MaxRuns }

// offsets returns the cursors by their runs.
func (q Request) offsets() map[int64]int64 {
	offsets := make(map[int64]int64, len(q.Cursors))
	for _, c := range q.Cursors {
		offsets[c.Run] = c.Offset
	}
	return offsets
}

// Response is the response of Call.
type Response struct {
	protocol.Answerer
	Chunks  []Chunk `cbor:"2,keyasint,omitempty"`
	Running int     `cbor:"4,keyasint,omitempty"` // the job's runs in progress
	More    bool    `cbor:"5,keyasint,omitempty"` // more output is ready
	Oldest  int64   `cbor:"6,keyasint,omitempty"` // runs with lower numbers have been dropped
}

// Bounded implements protocol.Answer.
func (a Response) Bounded() bool {
	return len(a.Chunks) <= MaxRuns && !slices.ContainsFunc(a.Chunks, func(c Chunk) bool {
		return len(c.Text) > maxTail || len(c.Failed) > protocol.MaxText || c.Offset < 0
	})
}

// Chunk is part of a run's output.
type Chunk struct {
	Run    int64         `cbor:"1,keyasint"` // unique on its node
	Task   protocol.Key  `cbor:"2,keyasint"`
	Offset int64         `cbor:"3,keyasint"` // of Text; beyond the cursor if output was dropped
	Text   []byte        `cbor:"4,keyasint,omitempty"`
	Ended  bool          `cbor:"5,keyasint,omitempty"`
	Failed string        `cbor:"6,keyasint,omitempty"` // the reason, if the run failed
	Took   time.Duration `cbor:"7,keyasint,omitempty"`
}

// Buffers holds the output of the runs on one node. The zero value is ready to use.
type Buffers struct{ runs }

// Begin returns the buffer of a new run.
func (s *Buffers) Begin(job protocol.CID, k protocol.Key) *Buffer { return s.begin(job, k, maxTail) }

// Resume is like Begin for a script that an earlier process has handed over.
func (s *Buffers) Resume(script *handover.Script) *Buffer {
	return s.resume(script, script.LiveLog, maxTail)
}

// End records how a run ended. It drops the run if it has nothing to show, and the oldest ended runs.
func (s *Buffers) End(run *Buffer, err error) {
	now := time.Now()
	empty := run.end(now, err)
	s.mu.Lock()
	defer s.mu.Unlock()
	count, total := 0, 0
	for i := len(s.all) - 1; i >= 0; i-- {
		b := s.all[i]
		ended, size := b.state()
		if ended.IsZero() {
			continue
		}
		count, total = count+1, total+size
		nothingToShow := b == run && empty
		overLimit := count > maxEnded || total > maxEndedBytes
		if nothingToShow || overLimit || now.Sub(ended) > keepEnded {
			s.all = slices.Delete(s.all, i, i+1)
		}
	}
}

// Serve is the handler of Call.
func (s *Buffers) Serve(_ context.Context, _ peer.ID, q *Request) (*Response, error) {
	offsets := q.offsets()
	buffers, oldest := s.of(q.Job)
	a, size := &Response{Oldest: oldest}, 0
	for _, b := range buffers {
		if offsets[b.run] == Complete {
			continue
		}
		c := b.from(offsets[b.run])
		if !c.Ended {
			a.Running++
		}
		if len(c.Text) == 0 && !c.Ended {
			continue
		}
		if size += len(c.Text); size > maxResponse || len(a.Chunks) == MaxRuns {
			a.More = true
			break
		}
		a.Chunks = append(a.Chunks, c)
	}
	return a, nil
}
