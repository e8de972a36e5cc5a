package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxReadPages bounds the pages that one Read requests, whatever a member claims to have.
	maxReadPages = 2000
	// firstPage is the size of the first page of a list. It often holds all new jobs.
	firstPage = 16
	// maxPolled bounds the open jobs for which one Read asks a member of an earlier release.
	maxPolled = 64
	// pageWait is the timeout for a full page, which may cross a slow link.
	pageWait = 10 * time.Second
)

var errEndlessList = errors.New("the member's list of jobs does not end")

// ChangeReader follows the jobs of one member, by its changeLog. It compares no clocks. It is not safe for
// concurrent use.
type ChangeReader struct {
	// Cursor is behind all changes that Read has reported, and no others. A caller may store it.
	Cursor protocol.ChangeCursor

	cluster *cluster.Cluster
	member  peer.ID

	// An earlier release has no log. The reader then finds new jobs in its list, and polls the open ones.
	known map[protocol.CID]progress
	open  []protocol.CID // the next to be polled first
	total int            // the length of the list when it was last read
}

// ReadChanges returns a reader for a member's changes after a cursor. With the zero cursor, it begins with all jobs.
func (c *Client) ReadChanges(member peer.ID, from protocol.ChangeCursor) *ChangeReader {
	return &ChangeReader{Cursor: from, cluster: c.cluster, member: member}
}

// Merge combines two views of a job, of which the first may be nil.
func Merge(a, b *protocol.JobState) *protocol.JobState { return merge(a, b) }

// ChangeFunc receives a member's view of a job, and the time on that member's clock.
type ChangeFunc func(st protocol.JobState, clock time.Time)

// Read reports the jobs that have changed since the last call, and perhaps others. After an error, the next call
// reports the rest.
func (r *ChangeReader) Read(ctx context.Context, each ChangeFunc) error {
	for range maxReadPages {
		a, err := r.ask(ctx, &protocol.JobList{Limit: 1, Changes: new(r.Cursor)})
		if err != nil {
			return err
		}
		if a.Changes == nil {
			return r.readWithoutLog(ctx, a, each)
		}
		r.known, r.open = nil, nil

		report := func(page *protocol.JobsAnswer) bool {
			for _, st := range page.Jobs {
				each(st, page.Clock)
			}
			return true
		}
		report(a)
		if a.Changes.Reset {
			if err := r.list(ctx, report); err != nil {
				return err
			}
		}
		r.Cursor = a.Changes.Next
		if a.More == 0 {
			return nil
		}
	}
	return errEndlessList
}

func (r *ChangeReader) ask(ctx context.Context, q *protocol.JobList) (*protocol.JobsAnswer, error) {
	return rpc.Ask(ctx, r.cluster.Wire, r.member, protocol.JobsCall, q, pageWait)
}

// list passes the pages of the member's jobs to visit, newest first, until it returns false.
func (r *ChangeReader) list(ctx context.Context, visit func(*protocol.JobsAnswer) bool) error {
	q := protocol.JobList{Limit: firstPage}
	older := 0 // the jobs behind the previous page
	for range maxReadPages {
		a, err := r.ask(ctx, new(q))
		if err != nil {
			return err
		}
		if expired := older - len(a.Jobs) - a.More; expired > 0 { // others may have moved up to the previous page
			q.From, older = max(0, q.From-expired), 0
			continue
		}
		if !visit(a) || a.More == 0 {
			return nil
		}
		q, older = protocol.JobList{From: q.From + len(a.Jobs)}, a.More
	}
	return errEndlessList
}

// readWithoutLog is Read for an earlier release, which has answered with its newest job.
func (r *ChangeReader) readWithoutLog(ctx context.Context, head *protocol.JobsAnswer, each ChangeFunc) error {
	total := len(head.Jobs) + head.More
	mostHaveExpired := len(r.known) > 2*total+firstPage
	if r.known == nil || mostHaveExpired {
		r.known, r.open, r.total = map[protocol.CID]progress{}, nil, 0
	}

	// A job from a node with a slow clock is not among the newest, so the search goes on until the count adds up.
	wanted := len(r.known) + total - r.total
	seeksMore := func(page *protocol.JobsAnswer) bool {
		lastIsNew := false
		for _, st := range page.Jobs {
			lastIsNew = r.note(st, page.Clock, each)
		}
		return lastIsNew || len(r.known) < wanted
	}
	if seeksMore(head) {
		if err := r.list(ctx, seeksMore); err != nil {
			r.total = 0 // the next search reads the whole list
			return err
		}
	}
	r.total = total
	return r.pollOpen(ctx, each)
}

// note reports a job if it has changed, and returns whether it was unknown.
func (r *ChangeReader) note(st protocol.JobState, clock time.Time, each ChangeFunc) (isNew bool) {
	was, known := r.known[st.Job]
	now := progressOf(&st)
	r.known[st.Job] = now
	if !known && !now.ended {
		r.open = append(r.open, st.Job)
	}
	if !known || now != was {
		each(st, clock)
	}
	return !known
}

// pollOpen asks for the open jobs whose turn it is.
func (r *ChangeReader) pollOpen(ctx context.Context, each ChangeFunc) error {
	for range min(len(r.open), maxPolled) {
		job := r.open[0]
		a, err := rpc.Ask(ctx, r.cluster.Wire, r.member, protocol.StatusCall, &protocol.JobRef{Job: job}, rpc.CallWait)
		if err != nil {
			return err
		}
		r.open = r.open[1:]
		if a.Status == nil || a.Status.Job != job {
			delete(r.known, job)
			continue
		}
		r.note(*a.Status, a.Clock, each)
		if !a.Status.State.Ended() {
			r.open = append(r.open, job)
		}
	}
	return nil
}

// Forgotten returns those of up to protocol.MaxEndedJobs jobs that no live member of this region knows. It
// returns none unless all of them answer.
func (c *Client) Forgotten(ctx context.Context, jobs []protocol.CID) []protocol.CID {
	q := &protocol.JobRef{Ended: &protocol.EndedJobs{}}
	for _, job := range jobs {
		q.Job = job
		q.Ended.Jobs = append(q.Ended.Jobs, protocol.JobVersion{Job: job})
	}
	alive := c.cluster.Alive()
	unknownTo := map[protocol.CID]int{}
	for _, a := range cluster.AskAll(ctx, c.cluster, alive, protocol.StatusCall, q, pageWait, func(*protocol.StatusAnswer) bool { return false }) {
		if a.Compared == nil {
			return nil
		}
		for _, job := range a.Compared.Unknown {
			unknownTo[job]++
		}
	}
	return slices.DeleteFunc(slices.Clone(jobs), func(job protocol.CID) bool { return unknownTo[job] < len(alive) })
}
