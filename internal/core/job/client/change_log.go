package client

import (
	"context"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// maxChanges bounds a changeLog. A reader that is further behind lists all jobs.
const maxChanges = 16384

// changeLog lists the jobs that have lately ended on this node, and the services and schedules that have made
// progress. It only saves readers from listing all jobs, so it is not stored. The zero value is ready to use, and
// it is safe for concurrent use.
type changeLog struct {
	mu       sync.Mutex
	read     bool           // nothing is recorded before the first reader
	first    uint64         // the number of jobs[0]
	jobs     []protocol.CID // a job may appear several times
	unread   protocol.CID   // the last of them, unless a reader has come since
	standing map[protocol.CID]progress
}

// progress holds the parts of a job's state whose changes matter to a reader.
type progress struct {
	ended, crashLoop                 bool
	loopBegan, downSince             int64
	due, open, done, failed, dropped int // runs of a schedule
}

func progressOf(st *protocol.JobState) progress {
	p := progress{ended: st.State.Ended()}
	if st.Service != nil {
		p.crashLoop = st.Service.CrashLoop
		p.loopBegan = st.Service.LoopBegan.Unix()
		p.downSince = st.Service.DownSince.Unix()
	}
	if s := st.Schedule; s.Repeats() {
		p.due = s.Due
		p.open = len(s.Open)
		p.dropped = s.Dropped.Before
		p.done, p.failed = st.Done, st.Unwell
	}
	return p
}

// NoteEnded records that a job has ended on this node, or has new records after its end. It does not block.
func (c *Client) NoteEnded(job protocol.CID) {
	l := &c.lister.changes
	l.mu.Lock()
	defer l.mu.Unlock()
	l.add(job)
}

func (l *changeLog) add(job protocol.CID) {
	if !l.read || job == l.unread {
		return
	}
	l.unread = job
	l.jobs = append(l.jobs, job)
	if len(l.jobs) > maxChanges {
		l.jobs = l.jobs[1:]
		l.first++
	}
}

// compare records the progress of the services and schedules among the given jobs. Time alone can change those.
func (l *changeLog) compare(coordinated []protocol.JobState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := l.standing
	l.standing = map[protocol.CID]progress{}
	for _, st := range coordinated {
		if !st.Kind().Traits().Standing {
			continue
		}
		l.standing[st.Job] = progressOf(&st)
		if was, known := before[st.Job]; !known || was != l.standing[st.Job] {
			l.add(st.Job)
		}
	}
}

// since returns a page of the changes from a number on, if they are known, and the number of the next change.
func (l *changeLog) since(seq uint64) (page []protocol.CID, end uint64, known bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.read, l.unread = true, ""
	end = l.first + uint64(len(l.jobs))
	if seq < l.first || seq > end {
		return nil, end, false
	}
	rest := l.jobs[seq-l.first:]
	return slices.Clone(rest[:min(len(rest), protocol.MaxJobsListed)]), end, true
}

// serveJobs answers a request for a list or for changes.
func (l *lister) serveJobs(ctx context.Context, from peer.ID, q *protocol.JobList) (*protocol.JobsAnswer, error) {
	if q.Changes != nil {
		return l.serveChanges(ctx, *q.Changes)
	}
	return l.serveList(ctx, from, q)
}

// serveChanges returns a page of this node's jobs that have changed since a cursor.
func (l *lister) serveChanges(ctx context.Context, from protocol.ChangeCursor) (*protocol.JobsAnswer, error) {
	// A job that is loaded after a reader's first list would seem to have just ended.
	if err := l.local.AwaitResumed(ctx); err != nil {
		return nil, err
	}

	l.changes.compare(l.local.Stalled(ctx))
	page, end, known := l.changes.since(from.Seq)
	if boot := l.cluster.Boot(); !known || from.Boot != boot {
		return &protocol.JobsAnswer{Changes: &protocol.JobChanges{Next: protocol.ChangeCursor{Boot: boot, Seq: end}, Reset: true}}, nil
	}

	a := &protocol.JobsAnswer{Changes: &protocol.JobChanges{Next: from}}
	size := 0
	for _, job := range page {
		if st := l.local.State(ctx, job); st != nil {
			size += len(protocol.Encode(st))
			if size > maxListBytes {
				break
			}
			a.Jobs = append(a.Jobs, *st)
		}
		a.Changes.Next.Seq++
	}
	a.More = int(end - a.Changes.Next.Seq)
	return a, ctx.Err() // a timeout leaves out jobs
}
