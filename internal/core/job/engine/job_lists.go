package engine

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

const (
	// confirmationTTL is how long a peer is believed to have the list that it has confirmed. It is less than
	// protocol.RankWait, so that a peer that has restarted gets the list before it takes over any job.
	confirmationTTL = 3 * protocol.PingEvery
	// listTTL is how long the lists are kept of a peer with which no heartbeats are exchanged.
	listTTL = time.Minute
)

// jobLists leaves the list of coordinated jobs out of a heartbeat while its recipient has it. Thousands of jobs may
// wait for hours. The zero value is ready for use.
//
// Invariant: a list is left out only if the recipient has just confirmed it, which an earlier release never does.
type jobLists struct{ peers map[peer.ID]*listExchange }

// listExchange holds the lists that two nodes have last sent each other.
type listExchange struct {
	sent, received jobList
	version        uint64     // with which receive last returned the received list
	heard          *time.Time // as returned then

	confirmed   uint64 // the number of the sent list that the peer has
	confirmedAt time.Time
	used        time.Time
}

type jobList struct {
	number uint64 // 0 for an empty list
	jobs   []protocol.CID
}

func (l *jobLists) with(now time.Time, id peer.ID) *listExchange {
	if l.peers == nil {
		l.peers = map[peer.ID]*listExchange{}
	}
	if l.peers[id] == nil {
		maps.DeleteFunc(l.peers, func(_ peer.ID, e *listExchange) bool { return now.Sub(e.used) > listTTL })
		l.peers[id] = &listExchange{}
	}
	l.peers[id].used = now
	return l.peers[id]
}

// shorten prepares a heartbeat for sending.
func (l *jobLists) shorten(now time.Time, to peer.ID, p *protocol.Ping) {
	e := l.with(now, to)
	switch {
	case len(p.Jobs) == 0:
		e.sent = jobList{}
	case !slices.Equal(p.Jobs, e.sent.jobs):
		e.sent = jobList{number: rand.Uint64() | 1, jobs: p.Jobs}
	}

	p.Listed = e.sent.number
	p.Knows = e.received.number
	if e.confirmed == p.Listed && now.Sub(e.confirmedAt) < confirmationTTL {
		p.Jobs = nil
	}
}

// receive handles a heartbeat. It returns the jobs that this lists or refers to, unless it has returned them before
// with the same version, which identifies the receiver's own set of jobs. Heard is the time of the latest heartbeat
// with these jobs, and later calls advance it.
func (l *jobLists) receive(now time.Time, from peer.ID, p *protocol.Ping, version uint64) (jobs []protocol.CID, heard *time.Time) {
	e := l.with(now, from)
	e.confirmed = p.Knows
	e.confirmedAt = now

	isKnown := p.Listed != 0 && p.Listed == e.received.number
	switch {
	case isKnown && version == e.version:
		*e.heard = now
		return nil, nil
	case isKnown:
	case len(p.Jobs) > 0:
		e.received = jobList{number: p.Listed, jobs: p.Jobs}
	default:
		e.received = jobList{}
	}
	e.version = version
	e.heard = &now
	return e.received.jobs, e.heard
}
