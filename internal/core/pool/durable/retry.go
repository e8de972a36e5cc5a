package durable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/client"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/core/pool/mapfunc"
	"github.com/meshnode/meshnode/protocol"
)

// A job is retried at most once, because its retry is submitted under a key. That is the job's own if it has one, which
// thereby passes to the retry, and otherwise one that is made from its ID.

// retryScope is the scope of the latter keys. No function's name without its version has an at sign.
const retryScope = "@retry"

// maxRetries bounds the search through the jobs that have had one key.
const maxRetries = 100

func (j *Job) retryEntry() protocol.EntryName {
	if j.Entry != "" {
		return entryName(j.Entry)
	}
	return protocol.KeyedJobName(retryScope, string(j.ID))
}

// KeyOf returns the entry that may record a job, if that is a call with a key or a retry.
func KeyOf(m *protocol.Manifest) (name protocol.EntryName, hasKey bool) {
	if m.Func() == "" {
		return name, false
	}
	args, isDurable := mapfunc.ParseDurable(m.Stages[0].Steps[0].Args)
	retried := &Job{ID: m.RetryOf(), Durable: args}
	return retried.retryEntry(), isDurable && (args.Entry != "" || retried.ID.Defined())
}

// Retry submits what has failed of an ended job, for the function with the given name. It returns the same job when it
// is called again. It fails with api.ErrNotFinished, with api.ErrEnded if nothing has failed, and as Submit does.
func (s *Service) Retry(ctx context.Context, j *Job, name string) (out api.Retried, err error) {
	st, err := s.Jobs.State(ctx, j.ID)
	switch {
	case err != nil:
		return out, err
	case st.Cause == protocol.CauseConflict:
		return out, client.CheckNoConflict(st)
	case !st.State.Ended():
		return out, fmt.Errorf("%w: only a job that has ended can be retried", api.ErrNotFinished)
	case st.State == protocol.StateFinal && st.Unwell == 0:
		return out, fmt.Errorf("%w: it has a value, so there is nothing to retry", api.ErrEnded)
	}

	m := j.Manifest
	r := request{name: name, args: j.Durable, retries: j, options: Options{
		Tries: m.Policy.Tries, Backoff: m.Policy.Backoff, Timeout: m.Limits.Timeout, Require: m.Require,
		Priority: m.Policy.Priority, Queue: protocol.ByPriority, // so that it inherits no other priority
	}}
	if j.IsMap() {
		r.items, out.Commands, err = s.unfinished(ctx, j, st)
		out.Kept = m.Items - out.Commands
	} else {
		var item []byte
		item, err = s.input(ctx, j)
		r.setItem(item)
		out.Commands = 1
	}
	if err != nil {
		return api.Retried{}, err
	}

	out.RetryOf = j.ID
	out.Replaced = []string{}
	switch earlier, err := s.remoteRetry(ctx, j); {
	case err != nil:
		return api.Retried{}, err
	case earlier.Job.Defined() && earlier.Name != name:
		return api.Retried{}, fmt.Errorf("%w: job %s has been replaced by job %s; retry that one instead", api.ErrInput, j.ID, earlier.Job)
	case earlier.Job.Defined():
		out.Job = earlier.Job
		out.Repeated = true
		return out, nil
	}
	earlier, _ := s.localRetry(ctx, j) // the submission decides, so an error here costs only Repeated
	out.Job, err = s.submit(ctx, r)
	out.Repeated = earlier.Defined() && earlier == out.Job
	return out, err
}

// remoteRetry returns a retry of j that another region has made, or the zero value. Each region has its own keys, so
// only a search finds that.
func (s *Service) remoteRetry(ctx context.Context, j *Job) (api.JobStatus, error) {
	if len(s.Cluster.RegionContacts()) == 0 {
		return api.JobStatus{}, nil
	}
	list, err := s.Jobs.List(ctx, jobquery.Query{Filter: protocol.JobFilter{RetryOf: j.ID}})
	for _, st := range slices.Backward(list.Jobs) {
		if !s.Cluster.IsLocal(st.Region) {
			return st, nil
		}
	}
	return api.JobStatus{}, cmp.Or(err, jobquery.CheckNewer(list, api.JobStatus{Started: &j.Manifest.Created}))
}

// unfinished returns the entries for the retry of a map, and the number of those that call the function again.
func (s *Service) unfinished(ctx context.Context, j *Job, st protocol.JobState) (items Items, again int, err error) {
	entries, err := s.entries(ctx, j)
	if err != nil {
		return items, 0, err
	}
	records, err := s.records(ctx, j, st)
	if err != nil {
		return items, 0, err
	}

	for i, e := range entries {
		if r := records[i]; r.line != nil && r.Error == "" {
			e = mapfunc.Entry{Data: r.line, IsRecord: true}
		}
		if !e.IsRecord {
			again++
		}
		items.Add(e)
	}
	return items, again, nil
}

// retriedBy returns the job that has retried j, or the zero CID.
func (s *Service) retriedBy(ctx context.Context, j *Job) (protocol.CID, error) {
	if job, err := s.localRetry(ctx, j); job.Defined() || err != nil {
		return job, err
	}
	st, err := s.remoteRetry(ctx, j)
	return st.Job, err
}

// localRetry is retriedBy for this region.
func (s *Service) localRetry(ctx context.Context, j *Job) (protocol.CID, error) {
	entry, err := s.Keys.Read(ctx, j.retryEntry())
	recorded, isRecorded := entry.KeyedJob()
	job, replaced := protocol.JobID(recorded.Manifest), recorded.Replaces
	if err != nil || !isRecorded || job == j.ID {
		return "", err
	}

	for range maxRetries { // the key may have passed on since
		if replaced == j.ID {
			return job, nil
		}
		if !replaced.Defined() {
			break
		}
		m, err := s.Jobs.Manifest(ctx, replaced, false)
		if errors.Is(err, api.ErrUnknownJob) {
			break
		}
		if err != nil {
			return "", err
		}
		job, replaced = replaced, m.RetryOf()
	}
	return "", nil
}
