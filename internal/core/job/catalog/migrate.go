package catalog

import (
	"errors"
	"slices"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

const (
	// completeKey is present once the package's invariant holds for all jobs.
	completeKey = "catalog"
	// migrationBatch is the number of jobs that one write of a migration covers.
	migrationBatch = 1024
)

// migrate gives a row to each job that an earlier release has summarized, and marks its other jobs as changed. It
// deletes nothing, so after an interruption it simply starts again. The data of these jobs stays with repair.
func (c *Catalog) migrate(isLocal func(region string) bool) error {
	if _, err := c.store.GetMeta(completeKey); !errors.Is(err, storage.ErrNotFound) {
		return err
	}
	jobs, err := c.ledgers.Jobs()
	if err != nil {
		return err
	}

	for batch := range slices.Chunk(jobs, migrationBatch) {
		var u update
		for _, job := range batch {
			c.describeEarlier(&u, job, isLocal)
		}
		if err := c.apply(u); errors.Is(err, storage.ErrFull) {
			return cause.WithHint(err, "nothing is lost; free 1 kB of the disk for each job, and start the node again")
		} else if err != nil {
			return err
		}
	}
	if err := c.store.PutMeta(completeKey, nil); !errors.Is(err, storage.ErrFull) {
		return err
	}
	return nil // the next start repeats the migration
}

func (c *Catalog) describeEarlier(u *update, job protocol.CID, isLocal func(region string) bool) {
	s := c.Summary(job)
	if s == nil {
		u.pairs = append(u.pairs, ledger.ChangeMark(job))
		return
	}
	row := EntryOf(s).Row
	row.IsRemote = !isLocal(s.State.Region)
	u.added = append(u.added, &row)
}
