package submit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/core/data/content"
	"github.com/meshnode/meshnode/internal/core/job/client"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// All submissions with one key are one job. The submitter stores the job's inputs on other nodes, records the signed
// manifest under the key by compare-and-swap, and then commits the job. If it dies in between, the next submitter
// finds the record and commits that same job. A commit that has failed may still have started the job, so such a job is
// never canceled, and each later submitter repeats the commit while the job is open.

// errKeyChanged reports that another submitter has written a key since it was read.
var errKeyChanged = errors.New("the key has changed")

// SubmitKeyed is like Submit, but returns the job that has the key if there is one and it is still kept. After an
// error, a call with the same key makes no second job.
//
// If replaced is not zero, the new job takes the key from that one. SubmitKeyed then fails with api.ErrInput if any job
// but the same replacement has the key.
func (s *Service) SubmitKeyed(
	ctx context.Context, spec api.JobSpec, key protocol.EntryName, replaced protocol.CID,
) (_ protocol.CID, err error) {
	hold := s.Store.Hold()
	b := s.newBuilder(hold, &spec, nil)
	b.retries = replaced
	defer func() {
		hold.Release()
		s.Content.CloseAll([]*content.Upload{b.upload}, b.imported, err)
	}()
	m, doc, err := b.build(ctx) // first, because a recorded job without inputs needs the same split table
	if err != nil {
		return "", err
	}

	prepare := sync.OnceValue(func() error { return s.placeInputs(ctx, hold, m, doc) })
	for {
		seen, err := s.Keyed.Read(ctx, key)
		if err != nil {
			return "", fmt.Errorf("looking up the job's key: %w", err)
		}
		job, err := s.adopt(ctx, seen, replaced)
		if job.Defined() && replaced.Defined() && !isReplacement(seen, replaced, m.Name) {
			return "", fmt.Errorf("%w: job %s has been replaced by job %s; retry that one instead", api.ErrInput, replaced, job)
		}
		if job.Defined() || err != nil {
			return job, err
		}
		if err := prepare(); err != nil {
			return "", err
		}

		err = s.record(ctx, key, seen, protocol.KeyedJob{Manifest: doc, Until: m.KeepUntil, Replaces: replaced})
		if err == nil {
			return s.deliver(ctx, m, doc)
		}
		if !errors.Is(err, errKeyChanged) {
			return "", fmt.Errorf("recording the job's key: %w", err)
		}
	}
}

// isReplacement reports whether an entry records a job with the given name that has taken the key from replaced.
func isReplacement(e *protocol.Entry, replaced protocol.CID, name string) bool {
	recorded, _ := e.KeyedJob()
	m, err := protocol.OpenManifest(recorded.Manifest)
	return err == nil && m.Name == name && recorded.Replaces == replaced
}

// placeInputs makes sure that any node could commit a job.
func (s *Service) placeInputs(ctx context.Context, hold *storage.Hold, m *protocol.Manifest, doc []byte) error {
	if err := s.checkRunnable(ctx, m); err != nil || len(m.Inputs) == 0 {
		return err
	}
	if err := hold.Snapshot(ctx); err != nil {
		return fmt.Errorf("storing the job's inputs: %w", err)
	}

	id := protocol.JobID(doc)
	defer s.Replicas.Writes.Mark(id)(nil)
	if _, err := s.Replicas.JobInputs.Place(ctx, id, m, placementKey(m), m.InputsUntil(m.Created)); err != nil {
		return fmt.Errorf("copying the job's inputs to other nodes: %w", err)
	}
	return nil
}

// record writes a key, if it is still as it was seen.
func (s *Service) record(ctx context.Context, key protocol.EntryName, seen *protocol.Entry, job protocol.KeyedJob) error {
	valueOf := func(e *protocol.Entry) []byte {
		if e == nil {
			return nil
		}
		return e.Value
	}
	_, err := s.Keyed.Change(ctx, key, func(current *protocol.Entry) (*protocol.Entry, error) {
		if !bytes.Equal(valueOf(current), valueOf(seen)) {
			return nil, errKeyChanged
		}
		return &protocol.Entry{Value: protocol.Encode(job)}, nil
	})
	return err
}

// adopt returns the job that an entry records, once that job is committed. It returns the zero CID if the key is free.
func (s *Service) adopt(ctx context.Context, e *protocol.Entry, replaced protocol.CID) (protocol.CID, error) {
	recorded, isKey := e.KeyedJob()
	id, now := protocol.JobID(recorded.Manifest), s.Cluster.Clock.Now()
	if !isKey || id == replaced || now.After(recorded.Until) {
		return "", nil
	}
	m, err := s.Cluster.Seen.OpenManifest(recorded.Manifest)
	if err != nil {
		return "", fmt.Errorf("reading the job that has the key: %w", err)
	}

	st, err := s.LookUpJob(ctx, id)
	isCommitted := err == nil && (!st.Started.IsZero() || st.State.Ended())
	mayStart := now.Before(m.RunUntil) && s.Cluster.MaySubmit(m.Submitter) == nil
	switch {
	case err != nil && !errors.Is(err, api.ErrUnknownJob):
		return "", err
	case st.Removal != nil:
		return "", nil
	case isCommitted && (st.State.Ended() || !mayStart):
		return id, nil
	case isCommitted:
		return id, s.repeatCommit(ctx, m, recorded.Manifest)
	}

	if client.MayBeHidden(err, m.Created) { // it may have finished, and a second commit would run it again
		return "", cause.Mark(err, api.ErrUnreachable)
	}
	mayExist := client.MayReturn(err)
	if mayStart { // a second commit is harmless
		_, err = s.deliver(ctx, m, recorded.Manifest)
		if !errors.Is(err, api.ErrNoCapableNode) { // otherwise its version of a function is gone
			return id, err
		}
	}
	if mayExist {
		return "", err
	}
	return "", nil
}

// repeatCommit makes sure that a job which has started has all its copies.
func (s *Service) repeatCommit(ctx context.Context, m *protocol.Manifest, doc []byte) error {
	_, err := s.handOver(ctx, m, doc)
	if err == nil {
		return nil
	}
	if st, unknown := s.LookUpJob(ctx, protocol.JobID(doc)); unknown == nil && st.State.Ended() { // its inputs may be gone
		return nil
	}
	return err
}
