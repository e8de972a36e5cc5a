package locate

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// Polls lets the delegations of a job share their requests for its state, so that a node with many connections
// asks the coordinators no more often than a node with one. The zero value is ready to use.
type Polls struct {
	mu   sync.Mutex
	jobs map[protocol.CID]*poll // each has users
}

// poll is the last known state of a job.
type poll struct {
	users int // guarded by Polls.mu
	state atomic.Pointer[protocol.JobState]

	mu  sync.Mutex
	due time.Time
}

// join returns the poll of a job that has just been confirmed. The caller must call leave.
func (ps *Polls) join(job protocol.CID) (p *poll, leave func()) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.jobs == nil {
		ps.jobs = map[protocol.CID]*poll{}
	}
	p = ps.jobs[job]
	if p == nil {
		p = &poll{}
		p.state.Store(&protocol.JobState{State: protocol.StateRunning})
		ps.jobs[job] = p
	}
	p.users++
	return p, func() {
		ps.mu.Lock()
		defer ps.mu.Unlock()
		p.users--
		if p.users == 0 {
			delete(ps.jobs, job)
		}
	}
}

// claim reports whether the caller must refresh the state. That holds at most once per delegationPoll.
func (p *poll) claim(now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Before(p.due) {
		return false
	}
	p.due = now.Add(delegationPoll)
	return true
}
