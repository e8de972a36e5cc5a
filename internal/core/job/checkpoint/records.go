package checkpoint

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// records holds this node's history of each task. The leases in the store are the durable copy. The
// tasks of unfinished and recently failed jobs bound its size.
type records struct {
	store *storage.Store

	mu   sync.Mutex
	jobs map[protocol.CID]*jobRecords
}

type jobRecords struct {
	until      time.Time // when the job expires
	tasks      map[protocol.Key]history
	deliveries map[record]delivery // only of records in tasks
}

// loadRecords reads the records from the store's leases.
func loadRecords(store *storage.Store) (*records, error) {
	t := &records{store: store, jobs: map[protocol.CID]*jobRecords{}}
	return t, store.Leases(func(l storage.Lease) error {
		if r, ok := parseLease(l); ok {
			t.remember(r, l.Until)
		}
		return nil
	})
}

// remember adds a leased record to its task's history, and ends the leases of those that drop out. The
// caller holds mu, or has the only reference to t.
func (t *records) remember(r record, until time.Time) {
	j := t.jobs[r.Job]
	if j == nil {
		j = &jobRecords{until: until, tasks: map[protocol.Key]history{}, deliveries: map[record]delivery{}}
		t.jobs[r.Job] = j
	}
	before := j.tasks[r.Task]
	kept := before.with(r)
	j.tasks[r.Task] = kept

	for _, old := range slices.Concat(before, history{r}) {
		if !slices.Contains(kept, old) {
			delete(j.deliveries, old)
		}
		sharesLease := func(k record) bool { return k.leaseName() == old.leaseName() }
		if !slices.ContainsFunc(kept, sharesLease) {
			_ = t.store.Unlease(old.leaseName()) // if this fails, the lease expires with the job
		}
	}
}

// put stores a record and its delivery, unless the record adds nothing to its task's history.
func (t *records) put(r record, until time.Time, d delivery) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if j := t.jobs[r.Job]; j != nil && slices.Equal(j.tasks[r.Task].with(r), j.tasks[r.Task]) {
		return nil
	}
	if err := t.store.Lease(r.leaseName(), []protocol.CID{r.Root}, nil, until); err != nil {
		return err
	}
	t.remember(r, until)
	t.jobs[r.Job].setDelivery(r, d)
	return nil
}

// delivery returns the delivery of a record.
func (t *records) delivery(r record) delivery {
	t.mu.Lock()
	defer t.mu.Unlock()
	if j := t.jobs[r.Job]; j != nil {
		return j.deliveries[r]
	}
	return delivery{}
}

// setDelivery replaces the delivery of a record, if this node still has that record.
func (t *records) setDelivery(r record, d delivery) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if j := t.jobs[r.Job]; j != nil {
		j.setDelivery(r, d)
	}
}

func (j *jobRecords) setDelivery(r record, d delivery) {
	if slices.Contains(j.tasks[r.Task], r) {
		j.deliveries[r] = d
	}
}

// get returns a task's history.
func (t *records) get(job protocol.CID, k protocol.Key) history {
	t.mu.Lock()
	defer t.mu.Unlock()
	if j := t.jobs[job]; j != nil {
		return j.tasks[k]
	}
	return nil
}

// deadlines returns when each job that has records expires.
func (t *records) deadlines() map[protocol.CID]time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := make(map[protocol.CID]time.Time, len(t.jobs))
	for id, j := range t.jobs {
		out[id] = j.until
	}
	return out
}

// of returns the records of a job.
func (t *records) of(job protocol.CID) []record {
	t.mu.Lock()
	defer t.mu.Unlock()
	if j := t.jobs[job]; j != nil {
		return slices.Concat(slices.Collect(maps.Values(j.tasks))...)
	}
	return nil
}

// drop removes the matching records of a job, so that their checkpoints are collected.
func (t *records) drop(job protocol.CID, match func(protocol.Key) bool) error {
	for _, r := range t.of(job) {
		if !match(r.Task) {
			continue
		}
		if err := t.remove(r); err != nil {
			return err
		}
	}
	return nil
}

// remove removes a record, unless a newer one has replaced it.
func (t *records) remove(r record) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	j := t.jobs[r.Job]
	if j == nil || !slices.Contains(j.tasks[r.Task], r) {
		return nil
	}
	if err := t.store.Unlease(r.leaseName()); err != nil {
		return err
	}
	delete(j.deliveries, r)
	j.tasks[r.Task] = j.tasks[r.Task].without(func(o record) bool { return o == r })
	if len(j.tasks[r.Task]) == 0 {
		delete(j.tasks, r.Task)
	}
	if len(j.tasks) == 0 {
		delete(t.jobs, r.Job)
	}
	return nil
}
