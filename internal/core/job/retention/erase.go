package retention

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

const (
	// eraseAfter is how long the records of a removed job stay, like any other garbage. A job that waits for it needs
	// them to copy its files.
	eraseAfter = storage.DefaultMinAge
	// entriesWait bounds the time that one collection spends on the entries of removed jobs.
	entriesWait = 15 * time.Second
)

// Names is a replicated store of entries.
type Names interface {
	Read(ctx context.Context, name protocol.EntryName) (*protocol.Entry, error)
	Change(ctx context.Context, name protocol.EntryName, change scheduler.Change) (*protocol.Entry, error)
}

// Memos is the replicated store of memos; see entries.Entries.
type Memos interface {
	Names
	ListLive(ctx context.Context, space protocol.Space, prefix string) (map[string]*protocol.Entry, error)
}

// eraseRemoved erases the removed jobs among the given ones, and returns those that remain. If it is urgent, it does
// not wait for eraseAfter.
func (p *Policy) eraseRemoved(ctx context.Context, jobs []protocol.CID, isUrgent bool) (remaining []protocol.CID) {
	asking, cancel := context.WithTimeout(ctx, entriesWait)
	defer cancel()
	for _, job := range jobs {
		s := p.Summary(ctx, job)
		if !s.Removed() {
			continue
		}
		if !isUrgent && p.isJustRemoved(s) {
			remaining = append(remaining, job)
			continue
		}

		p.deleteLeftEntries(asking, job, s)
		if err := p.Erase(ctx, job); err != nil {
			remaining = append(remaining, job)
			if ctx.Err() == nil && !errors.Is(err, storage.ErrFull) { // the collection that follows frees the job's blocks
				p.Logger.Warn("failed to erase a removed job", "job", job, "error", err)
			}
		}
	}
	return remaining
}

func (p *Policy) isJustRemoved(s *ledger.Summary) bool {
	var removal protocol.Fact
	err := protocol.Decode(s.State.Removal.Body, &removal)
	return err == nil && p.Cluster.Clock.Now().Sub(removal.At).Abs() < eraseAfter // the remover's clock may be wrong
}

// deleteLeftEntries deletes the entries that a job's remover has left, for example because it ran 0.6.0.
func (p *Policy) deleteLeftEntries(ctx context.Context, job protocol.CID, s *ledger.Summary) {
	m := p.manifestOf(ctx, job, s)
	if m == nil || !p.Cluster.IsLocal(m.Region) {
		return
	}
	err := p.DeleteEntries(ctx, job, m, func() (results []protocol.CID) {
		for result := range p.Ledgers.Receipts(ctx, job) {
			results = append(results, result)
		}
		return results
	})
	if err != nil {
		p.Logger.Debug("failed to delete the entries of a removed job", "job", job, "error", err)
	}
}

// DeleteEntries deletes the entries that repeat a job's data: its key, which has the manifest, and its memos, which have
// small results. It calls results only if the job has memos.
func (p *Policy) DeleteEntries(ctx context.Context, job protocol.CID, m *protocol.Manifest, results func() []protocol.CID) error {
	if name, hasKey := p.KeyOf(m); hasKey {
		if err := p.deleteKey(ctx, name, job); err != nil {
			return fmt.Errorf("deleting the job's key: %w", err)
		}
	}
	if m.Policy.Memo {
		if err := p.deleteMemos(ctx, results()); err != nil {
			return fmt.Errorf("deleting the job's memos: %w", err)
		}
	}
	return nil
}

func (p *Policy) deleteKey(ctx context.Context, name protocol.EntryName, job protocol.CID) error {
	recordsJob := func(e *protocol.Entry) bool {
		recorded, isKey := e.KeyedJob()
		return isKey && protocol.JobID(recorded.Manifest) == job
	}
	entry, err := p.Keys.Read(ctx, name)
	if err != nil || !recordsJob(entry) {
		return err
	}
	return deleteIf(ctx, p.Keys, name, recordsJob)
}

// deleteMemos searches all memos, because their names depend on the workers that have written them.
func (p *Policy) deleteMemos(ctx context.Context, results []protocol.CID) error {
	isResult := make(map[protocol.CID]bool, len(results))
	for _, result := range results {
		isResult[result] = true
	}
	hasResult := func(e *protocol.Entry) bool {
		if e == nil || e.Deleted {
			return false
		}
		memo, err := protocol.OpenMemo(e.Value)
		return err == nil && isResult[memo.Result]
	}

	all, err := p.Memos.ListLive(ctx, protocol.SpaceMemo, "")
	if err != nil {
		return err
	}
	var names []protocol.EntryName
	for _, e := range all {
		if hasResult(e) {
			names = append(names, e.EntryName)
		}
	}
	return fanout.Do(ctx, parallelLookups, names, func(ctx context.Context, name protocol.EntryName) error {
		return deleteIf(ctx, p.Memos, name, hasResult)
	})
}

// errReplaced leaves an entry unchanged that another job has written meanwhile.
var errReplaced = errors.New("the entry was replaced")

func deleteIf(ctx context.Context, store Names, name protocol.EntryName, matches func(*protocol.Entry) bool) error {
	_, err := store.Change(ctx, name, func(current *protocol.Entry) (*protocol.Entry, error) {
		if !matches(current) {
			return nil, errReplaced
		}
		return &protocol.Entry{Deleted: true}, nil
	})
	if errors.Is(err, errReplaced) {
		return nil
	}
	return err
}
