package checkpoint

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/data/replica"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// leasePrefix starts the name of a record's lease. JOB/STAGE/INDEX/VERSION follows.
const leasePrefix = replica.CheckpointLeasePrefix

// record identifies one checkpoint of a task.
type record struct {
	Job  protocol.CID `cbor:"1,keyasint"`
	Task protocol.Key `cbor:"2,keyasint"`
	// Version counts the task's checkpoints across all its runs. It does not depend on clocks.
	// Version 0 is the checkpoint that a retry has from the earlier job, which is never sent.
	Version int64        `cbor:"3,keyasint"`
	Root    protocol.CID `cbor:"4,keyasint"` // a file set, or from earlier releases a tar file
}

// maxVersion keeps the next version from overflowing.
const maxVersion = 1 << 53

func (r record) bounded() bool {
	validVersion := r.Version > 0 && r.Version < maxVersion
	return r.Job.Defined() && r.Root.Defined() && validVersion
}

// compare orders the records of one task, oldest first. Two runs on opposite sides of a partition
// may use the same version.
func (r record) compare(o record) int {
	return cmp.Or(cmp.Compare(r.Version, o.Version), cmp.Compare(r.Root, o.Root))
}

// name names the checkpoint in messages.
func (r record) name() string {
	if r.Version == 0 {
		return "the checkpoint of the earlier job"
	}
	return fmt.Sprintf("checkpoint %d", r.Version)
}

func (r record) leaseName() string {
	return fmt.Sprintf("%s%s/%s/%d", leasePrefix, r.Job, r.Task, r.Version)
}

// parseLease reverses leaseName.
func parseLease(l storage.Lease) (r record, ok bool) {
	rest, ok := strings.CutPrefix(l.Name, leasePrefix)
	fields := strings.Split(rest, "/")
	if !ok || len(fields) != 4 || len(l.Roots) != 1 {
		return r, false
	}
	var errs [4]error
	r.Root = l.Roots[0]
	r.Job, errs[0] = protocol.ParseCID(fields[0])
	r.Task.Stage, errs[1] = strconv.Atoi(fields[1])
	r.Task.Index, errs[2] = strconv.Atoi(fields[2])
	r.Version, errs[3] = strconv.ParseInt(fields[3], 10, 64)
	return r, cmp.Or(errs[:]...) == nil
}

// records holds this node's newest record of each task. The leases in the store are the durable
// copy. The tasks of unfinished and recently failed jobs bound its size.
type records struct {
	store *storage.Store

	mu   sync.Mutex
	jobs map[protocol.CID]*jobRecords
}

type jobRecords struct {
	until time.Time // when the job expires
	tasks map[protocol.Key]record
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

// remember keeps the newer of r and the task's known record, and ends the lease of the other. The
// caller holds mu, or has the only reference to t.
func (t *records) remember(r record, until time.Time) {
	j := t.jobs[r.Job]
	if j == nil {
		j = &jobRecords{until: until, tasks: map[protocol.Key]record{}}
		t.jobs[r.Job] = j
	}
	old, known := j.tasks[r.Task]
	if known && old.compare(r) > 0 {
		old, r = r, old
	}
	j.tasks[r.Task] = r
	if known && old.Version != r.Version {
		_ = t.store.Unlease(old.leaseName()) // if this fails, the lease expires with the job
	}
}

// put stores a record, unless the task has a newer one.
func (t *records) put(r record, until time.Time) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if j := t.jobs[r.Job]; j != nil && j.tasks[r.Task].compare(r) >= 0 {
		return nil
	}
	if err := t.store.Lease(r.leaseName(), []protocol.CID{r.Root}, nil, until); err != nil {
		return err
	}
	t.remember(r, until)
	return nil
}

// get returns a task's record, which is zero if there is none.
func (t *records) get(job protocol.CID, k protocol.Key) record {
	t.mu.Lock()
	defer t.mu.Unlock()
	if j := t.jobs[job]; j != nil {
		return j.tasks[k]
	}
	return record{}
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
		return slices.Collect(maps.Values(j.tasks))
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
	if j == nil || j.tasks[r.Task] != r {
		return nil
	}
	if err := t.store.Unlease(r.leaseName()); err != nil {
		return err
	}
	delete(j.tasks, r.Task)
	if len(j.tasks) == 0 {
		delete(t.jobs, r.Job)
	}
	return nil
}
