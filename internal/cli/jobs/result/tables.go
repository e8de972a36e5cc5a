package result

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/core/job/tablecheck"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// RecordKeys stores the names of a job's keys in its record; see tablecheck.Record. The record is a temporary file,
// which the caller must remove after the submission.
func RecordKeys(spec *api.JobSpec) (remove func(), err error) {
	record := tablecheck.Record(spec)
	if record == nil {
		return func() {}, nil
	}

	file, err := os.CreateTemp("", "meshnode-keys-")
	if err != nil {
		return nil, fmt.Errorf("recording the job's keys: %w", err)
	}
	remove = func() { _ = os.Remove(file.Name()) }
	_, err = file.Write(record)
	if err = errors.Join(err, file.Close()); err != nil {
		remove()
		return nil, fmt.Errorf("recording the job's keys: %w", err)
	}
	spec.Record = file.Name()
	return remove, nil
}

// CheckTables applies tablecheck.Check to a job. Call it before writing any of the result, and before reporting
// success. The node checks a result that it is asked for, but commands also read results by their CIDs, and partial ones.
func CheckTables(ctx context.Context, c *localapi.Client, st api.JobStatus) error {
	if st.Kind().Traits().Commands {
		return nil
	}
	doc, err := c.Blocks().Get(ctx, st.Job)
	if err != nil {
		return tablecheck.Unchecked(err)
	}
	m, err := protocol.OpenManifest(doc)
	if err != nil {
		return tablecheck.Unchecked(err)
	}
	isRunning := !Available(st) && !st.State.Ended()
	if isRunning && tablecheck.Applies(m) { // it may end before the caller asks for its result
		err := fmt.Errorf("%w: %d of %d tasks are done", api.ErrNotFinished, st.Done, st.Total)
		return cause.WithHint(err, "wait for it with: meshnode job wait "+st.Job.String())
	}
	counters := func() ([]api.Counter, error) { return countersOf(ctx, c, st) }
	return tablecheck.Check(ctx, tablecheck.Job{Manifest: m, Cat: c.Cat, Counters: counters})
}

// countersOf returns the totals of a job's counters. A node also reports none if it cannot find the job's runs.
func countersOf(ctx context.Context, c *localapi.Client, st api.JobStatus) ([]api.Counter, error) {
	sums, err := c.Counters(ctx, st.Job)
	if err != nil || len(sums) > 0 || !Available(st) {
		return sums, err
	}
	runs, err := c.Runs(ctx, st.Job)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(runs, func(r api.JobRun) bool { return r.Counts }) {
		return nil, tablecheck.ErrNoRuns
	}
	return nil, nil
}
