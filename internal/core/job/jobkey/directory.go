package jobkey

import (
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// retryBackoff spaces the requests to a node that has failed to answer.
var retryBackoff = backoff.Policy{First: time.Second, Max: time.Minute}

// directory records what the nodes have said about the keys of the jobs that this node coordinates. It is only a hint,
// which a new coordinator rebuilds by asking. It has at most one entry for each open job and worker. The zero value is
// empty, and it is safe for concurrent use.
type directory struct {
	mu   sync.Mutex
	jobs map[protocol.CID]map[peer.ID]entry
}

// entry is what one node has said about one key.
type entry struct {
	hasKey   bool   // it outlasts a restart of the node, until the next answer
	answered bool   // the node has answered in this boot
	boot     uint64 // of the last request
	delay    time.Duration
	retryAt  time.Time
}

// isDue reports whether a node should be asked. One that has said that it lacks the key waits for a holder.
func (e entry) isDue(now time.Time, n *scheduler.Node, hasHolder bool) bool {
	switch {
	case e.boot != n.Boot:
		return true
	case e.answered && (e.hasKey || !hasHolder):
		return false
	}
	return !now.Before(e.retryAt)
}

// after returns the entry after a request to a boot of its node. The answer is nil if the request has failed.
func (e entry) after(now time.Time, boot uint64, a *obtainResponse) entry {
	if e.boot != boot {
		e = entry{hasKey: e.hasKey, boot: boot}
	}
	if a != nil {
		return entry{hasKey: a.HasKey, answered: true, boot: boot}
	}
	e.delay = retryBackoff.Next(e.delay)
	e.retryAt = now.Add(e.delay)
	return e
}

func (d *directory) get(job protocol.CID, id peer.ID) (e entry, wasAsked bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	e, wasAsked = d.jobs[job][id]
	return e, wasAsked
}

// record notes the outcome of a request, as entry.after does, unless the job has been forgotten.
func (d *directory) record(now time.Time, job protocol.CID, n *scheduler.Node, a *obtainResponse) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if entries := d.jobs[job]; entries != nil {
		entries[n.ID] = entries[n.ID].after(now, n.Boot, a)
	}
}

// setJobs makes room for the given jobs, and forgets all others.
func (d *directory) setJobs(jobs []Job) {
	d.mu.Lock()
	defer d.mu.Unlock()
	kept := make(map[protocol.CID]map[peer.ID]entry, len(jobs))
	for _, j := range jobs {
		kept[j.ID] = d.jobs[j.ID]
		if kept[j.ID] == nil {
			kept[j.ID] = map[peer.ID]entry{}
		}
	}
	d.jobs = kept
}
