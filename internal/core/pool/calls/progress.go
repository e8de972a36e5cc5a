package calls

import (
	"strings"

	"github.com/meshnode/meshnode/protocol"
)

// Progress describes how far a session has come.
type Progress struct {
	Workers       int // that have started
	Done, Pending int64
	Total         int64 // 0 if the caller may hold back more calls
	Failed        int64
	Error         string // of the latest failed call
}

// callerCounts are a caller's own counts of its calls.
type callerCounts struct {
	set         bool
	done, total int64
}

// SetProgress records the caller's own counts, which then replace those of the session. A caller
// may send only a few calls ahead, or calls that its user does not know of. The argument total is 0
// if the caller does not know it.
func (s *Session) SetProgress(done, total int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts = callerCounts{true, max(0, done), total}
}

// callerFailures describes the failed calls, which only the caller can tell from the others.
type callerFailures struct {
	count  int64
	latest string
}

// SetFailures records how many calls have failed, and the first line of the latest one's error.
func (s *Session) SetFailures(count int64, latest string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failures = callerFailures{max(0, count), firstLine(latest)}
}

// NoteFailure adds a call to those of Session.SetFailures.
func (c *Client) NoteFailure(text string) {
	s := c.session
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failures = callerFailures{s.failures.count + 1, firstLine(text)}
}

func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return strings.Clone(protocol.Cut(line, protocol.MaxName)) // the text may be large
}

// Progress returns the session's progress.
func (s *Session) Progress() Progress {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := Progress{Done: s.removed, Pending: int64(len(s.calls)), Failed: s.failures.count, Error: s.failures.latest}
	for _, w := range s.workers {
		if w.started {
			p.Workers++
		}
	}
	if s.counts.set {
		p.Done = s.counts.done
	}
	switch {
	case s.counts.total > 0:
		p.Total = max(s.counts.total, p.Done)
		p.Pending = p.Total - p.Done
	case s.finishing:
		p.Total = p.Done + p.Pending
	}
	return p
}
