package node

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// ping is what one partner is told, within the bounds of a ping: it would take
// one that is too large for hostile, and lose all of it.
type ping struct {
	protocol.Ping
	at     map[protocol.CID]int // of a job's claim among the Claims
	claims int                  // tasks and jobs in them
}

// claim adds a claim as far as there is room, what runs before what waits. What is left out
// is offered again.
func (p *ping) claim(c protocol.Claim) {
	at, known := p.at[c.Job]
	room := protocol.MaxClaims - p.claims
	if !known {
		room--
	}
	if room <= 0 || len(c.Tasks) == 0 {
		return
	}
	if len(c.Tasks) > room {
		c.Tasks, c.Running = c.Tasks[:room], min(c.Running, room)
	}
	p.claims += len(c.Tasks)
	if known {
		was := &p.Claims[at]
		was.Tasks, was.Running = slices.Insert(was.Tasks, was.Running, c.Tasks...), was.Running+c.Running
		return
	}
	p.claims++
	p.at[c.Job] = len(p.Claims)
	p.Claims = append(p.Claims, c)
}

// fellow says that a job is looked after here, if there is room.
func (p *ping) fellow(job protocol.CID) bool {
	if len(p.Jobs) >= protocol.MaxInputs {
		return false
	}
	p.Jobs = append(p.Jobs, job)
	return true
}

// pings are the pings that one round sends, by peer.
type pings map[peer.ID]*ping

func (p pings) to(id peer.ID, boot uint64) *ping {
	if p[id] == nil {
		p[id] = &ping{Ping: protocol.Ping{Boot: boot}, at: map[protocol.CID]int{}}
	}
	return p[id]
}

// ping tells every partner that this node lives and what it holds: the stewards
// of the jobs that it works for, and its fellow stewards.
func (l *loop) ping() {
	out := pings{}
	l.pingClaims(out, l.worker.Claims(time.Now()))
	l.pingJobs(out, l.openIDs())
	for id, p := range out {
		p.Clock = l.n.clock()
		l.send(id, &p.Ping)
	}
}

// pingClaims tells the stewards which of their tasks are here: first those that
// run, of all jobs, then those that wait.
func (l *loop) pingClaims(out pings, claims []protocol.Claim) {
	var waiting []func()
	for _, c := range claims {
		j := l.jobs[c.Job]
		if j == nil {
			continue
		}
		for _, id := range l.stewardsOf(c.Job) {
			p := out.to(id, l.n.boot)
			p.claim(protocol.Claim{Job: c.Job, Tasks: slices.Clone(c.Tasks[:c.Running]), Running: c.Running})
			waiting = append(waiting, func() { p.claim(protocol.Claim{Job: c.Job, Tasks: c.Tasks[c.Running:]}) })
		}
	}
	for _, add := range waiting {
		add()
	}
}

// pingJobs tells fellow stewards that this node looks after its jobs. The next
// round begins with the first job that found no room in this one.
func (l *loop) pingJobs(out pings, ids []protocol.CID) {
	first, left := min(l.pingFrom, len(ids)), false
	l.pingFrom = 0
	for i := range ids {
		at := (first + i) % len(ids)
		if !l.pingFellows(out, l.jobs[ids[at]]) && !left {
			l.pingFrom, left = at, true
		}
	}
}

// pingFellows reports whether all of them could be told.
func (l *loop) pingFellows(out pings, j *job) bool {
	all, fellows := true, j.steward.Stewards()
	if !slices.Contains(fellows, l.n.id) || j.steward.Waking(time.Now()) {
		return true
	}
	for _, f := range fellows {
		all = out.to(f, l.n.boot).fellow(j.plan.Job) && all
	}
	return all
}
