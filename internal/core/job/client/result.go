package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/tablecheck"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// finalFor is how long a final job's state is cached.
const finalFor = 10 * time.Second

// finalJob is the last job that was seen to be final. A waiter usually asks for the result next,
// and no other result can replace that.
type finalJob struct {
	state protocol.JobState
	seen  time.Time
}

// isSettled reports whether one coordinator's view shows a result that the others need not confirm.
func (c *Client) isSettled(s *protocol.JobState) bool {
	return Succeeded(s) && s.Removal == nil && !c.finder.seen.has(s.Job)
}

func (c *Client) rememberIfFinal(s protocol.JobState) bool {
	if c.isSettled(&s) {
		c.lastFinal.Store(&finalJob{s, time.Now()})
		return true
	}
	if f := c.lastFinal.Load(); f != nil && f.state.Job == s.Job && s.State.Ended() {
		c.lastFinal.CompareAndSwap(f, nil)
	}
	return false
}

// recentState is like State, but may return the cached state of a final job.
func (c *Client) recentState(ctx context.Context, job protocol.CID) (protocol.JobState, error) {
	if f := c.lastFinal.Load(); f != nil && f.state.Job == job && time.Since(f.seen) < finalFor {
		return f.state, nil
	}
	return c.State(ctx, job)
}

// Finished returns the state of a job that has a result. It fails with api.ErrUnknownJob,
// api.ErrNotFinished and api.ErrJobFailed, and for a service with api.ErrInput. A job whose tables have more than
// one meaning counts as failed.
func (c *Client) Finished(ctx context.Context, job protocol.CID) (protocol.JobState, error) {
	s, err := c.recentState(ctx, job)
	s = c.CheckBasis(ctx, s)
	switch {
	case err != nil:
		return s, err
	case s.Service != nil:
		return s, errNoResult(job)
	case s.State == protocol.StateFailed || s.State == protocol.StateCancelled:
		return s, fmt.Errorf("%w: %s", api.ErrJobFailed, s.Error)
	case !s.Root.Defined():
		return s, fmt.Errorf("%w: %d of %d tasks are done", api.ErrNotFinished, s.Done, s.Total)
	}
	return s, c.checkTables(ctx, s)
}

// checkTables applies tablecheck.Check to a job that has a result.
func (c *Client) checkTables(ctx context.Context, s protocol.JobState) error {
	if s.Kind().Traits().Commands {
		return nil
	}
	m, err := c.manifest(ctx, s)
	if err != nil {
		return tablecheck.Unchecked(err)
	}
	counters := func() ([]api.Counter, error) {
		runs := c.Runs(ctx, s)
		if !slices.ContainsFunc(runs, func(r protocol.TaskRun) bool { return r.Counts }) {
			return nil, tablecheck.ErrNoRuns
		}
		return sumCounters(runs), nil
	}
	return tablecheck.Check(ctx, tablecheck.Job{Manifest: m, Cat: c.writeRoot, Counters: counters})
}

// Result writes a job's result to w. Provisional reports that it does not have all its copies yet.
func (c *Client) Result(ctx context.Context, job protocol.CID, w io.Writer) (provisional bool, err error) {
	s, err := c.Finished(ctx, job)
	if err != nil {
		return false, err
	}
	return s.State == protocol.StateProvisional, c.writeRoot(ctx, s.Root, w)
}

// AwaitValue returns the small result of a final job whose status the caller has. It outlasts an outage.
func (c *Client) AwaitValue(ctx context.Context, st api.JobStatus) ([]byte, error) {
	var value bytes.Buffer
	err := c.outlastOutage(ctx, st.Job, st.Stewards, func() error {
		value.Reset()
		return c.writeRoot(ctx, st.Root, &value)
	})
	return value.Bytes(), err
}

// outlastOutage repeats a read of a job's blocks while it finds no holder and the job's coordinators are out of reach.
func (c *Client) outlastOutage(ctx context.Context, job protocol.CID, coordinators []peer.ID, read func() error) error {
	for {
		wasCutOff := c.isCutOff(ctx, job, coordinators) // the outage may end during the read
		err := read()
		if !errors.Is(err, api.ErrNotFound) {
			return err
		}
		if !wasCutOff && !c.isCutOff(ctx, job, coordinators) {
			return err
		}
		if !lifetime.Sleep(ctx, maxPoll) {
			return ctx.Err()
		}
	}
}

func (c *Client) writeRoot(ctx context.Context, root protocol.CID, w io.Writer) error {
	file, err := c.replicas.Open(ctx, root)
	if err == nil {
		_, err = file.WriteTo(w)
	}
	return replica.NotFound(root, err)
}

// PartsOf returns the files that a finished job's result concatenates, and a getter that reads them.
func (c *Client) PartsOf(ctx context.Context, s protocol.JobState) ([]storage.Part, storage.Getter, error) {
	get := c.replicas.Reader(ctx, s.Root)
	parts, err := storage.Parts(ctx, get, s.Root, s.Parts)
	return parts, get, replica.NotFound(s.Root, err)
}

// Parts returns the CIDs of the files that a job's result concatenates.
func (c *Client) Parts(ctx context.Context, job protocol.CID) ([]protocol.CID, error) {
	s, err := c.Finished(ctx, job)
	if err != nil {
		return nil, err
	}
	parts, _, err := c.PartsOf(ctx, s)
	if err != nil {
		return nil, err
	}
	out := make([]protocol.CID, len(parts))
	for i, p := range parts {
		out[i] = p.CID
	}
	return out, nil
}

// PartName returns the file name of a part of a result, as in Hadoop.
func PartName(index int) string { return fmt.Sprintf("part-%05d", index) }

// ResultParts writes the parts of a job's result to a new directory, which appears atomically.
func (c *Client) ResultParts(ctx context.Context, job protocol.CID, dir string) (provisional bool, err error) {
	s, err := c.Finished(ctx, job)
	if err != nil {
		return false, err
	}
	parts, get, err := c.PartsOf(ctx, s)
	if err != nil {
		return false, err
	}
	if _, err := os.Lstat(dir); err == nil {
		return false, fmt.Errorf("%w: %s exists already", api.ErrInput, dir)
	}
	scratch, err := os.MkdirTemp(filepath.Dir(dir), ".meshnode-result-")
	if err != nil {
		return false, fmt.Errorf("writing the result: %w", err)
	}
	defer os.RemoveAll(scratch)
	for i, p := range parts {
		if err := storage.Export(ctx, get, p.CID, filepath.Join(scratch, PartName(i)), nil); err != nil {
			return false, replica.NotFound(p.CID, err)
		}
	}
	if err = os.Chmod(scratch, 0o755); err == nil {
		err = os.Rename(scratch, dir)
	}
	if err != nil {
		return false, fmt.Errorf("writing the result: %w", err)
	}
	return s.State == protocol.StateProvisional, nil
}
