package durable

import (
	"context"
	"errors"
	"fmt"

	"github.com/meshnode/meshnode/api"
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

// Retry submits what has failed of an ended job, for the function with the given name. It returns the same job when it
// is called again. It fails with api.ErrNotFinished, with api.ErrEnded if nothing has failed, and as Submit does.
func (s *Service) Retry(ctx context.Context, j *Job, name string) (out api.Retried, err error) {
	st, err := s.Jobs.State(ctx, j.ID)
	switch {
	case err != nil:
		return out, err
	case !st.State.Ended():
		return out, fmt.Errorf("%w: it is %s, and only a job that has ended can be retried", api.ErrNotFinished, st.State)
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

	out.Replaced = []string{}
	out.Job, err = s.submit(ctx, r)
	return out, err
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
	entry, err := s.Entries.Read(ctx, j.retryEntry())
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
