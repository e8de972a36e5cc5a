package events

import (
	"context"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/protocol"
)

// erasedText replaces the text of an event about a removed job, which may quote its command and its output.
const erasedText = "the job was removed"

// EraseRemoved deletes the names and texts from the stored events of removed jobs.
func (s *Service) EraseRemoved(ctx context.Context) {
	fanout.Each(parallelReads, s.journal.unerasedJobs(), func(_ int, job protocol.CID) {
		if st, _ := s.cfg.Jobs.Lookup(ctx, job); st.Removal == nil { // in doubt, they stay
			return
		}
		if err := s.journal.erase(job); err != nil {
			s.cfg.Logger.Warn("failed to erase the events of a removed job", "job", job, "error", err)
		}
	})
}

// unerasedJobs returns the jobs whose events have their texts.
func (j *journal) unerasedJobs() (jobs []protocol.CID) {
	j.mu.Lock()
	defer j.mu.Unlock()
	seen := map[protocol.CID]bool{}
	for _, e := range j.entries {
		if job := e.Event.Job; job.Defined() && e.Event.Text != erasedText && !seen[job] {
			seen[job] = true
			jobs = append(jobs, job)
		}
	}
	return jobs
}

// erase replaces the entries of a job with copies, because readers use an event without the lock. A pending event
// stays until the command has had it.
func (j *journal) erase(job protocol.CID) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	for i, e := range j.entries {
		if e.Event.Job != job || e.Pending {
			continue
		}
		erased := &entry{Seq: e.Seq, Event: e.Event}
		erased.Event.Name = ""
		erased.Event.Text = erasedText
		if err := j.write(erased); err != nil {
			return err
		}
		j.entries[i] = erased
	}
	return nil
}
