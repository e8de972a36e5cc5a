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
	// firstPage is the size of the first page of a list.
	firstPage = 16
	// pageWait is the timeout for a full page, which may cross a slow link.
	pageWait = 10 * time.Second
)

var (
	errEndlessList = errors.New("the member's list of jobs does not end")
	errNoCursor    = errors.New("the member's list of changes has no cursor")
)

// ChangeReader follows the jobs of one member, by its changeLog. It compares no clocks. It is not safe for
// concurrent use.
type ChangeReader struct {
	// Cursor is behind all changes that Read has reported, and no others. A caller may store it.
	Cursor protocol.ChangeCursor

	cluster *cluster.Cluster
	member  peer.ID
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
			return errNoCursor
		}

		report := func(page *protocol.JobsAnswer) {
			for _, st := range page.Jobs {
				each(st, page.Clock)
			}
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

// list passes the pages of the member's jobs to visit, newest first.
func (r *ChangeReader) list(ctx context.Context, visit func(*protocol.JobsAnswer)) error {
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
		visit(a)
		if a.More == 0 {
			return nil
		}
		q, older = protocol.JobList{From: q.From + len(a.Jobs)}, a.More
	}
	return errEndlessList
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
