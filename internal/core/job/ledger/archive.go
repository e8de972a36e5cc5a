package ledger

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Prefixes of the archive's keys. The job's ID follows.
const (
	summaryPrefix = "ended/"
	historyPrefix = "history/"
)

// Summary is what queries and repair need to know about an ended job. It is derived from the ledger,
// so a missing summary is rebuilt by loading the job.
type Summary struct {
	State protocol.JobState `cbor:"1,keyasint"`
	End   protocol.FactKind `cbor:"2,keyasint"`
	// Outcome is nil unless the job has a result and this node has the receipts that describe it.
	Outcome   *Outcome  `cbor:"3,keyasint,omitempty"`
	Created   time.Time `cbor:"4,keyasint"`
	KeepUntil time.Time `cbor:"5,keyasint"`
	// Version is what anti-entropy compares. Summaries of older releases have none.
	Version protocol.Digest `cbor:"10,keyasint,omitzero"`
}

// Removed reports whether the job was removed. The summary may be nil.
func (s *Summary) Removed() bool { return s != nil && s.State.Removal != nil }

// IsWhole reports whether the job's ledger on this node describes how it ended. The summary may be nil.
func (s *Summary) IsWhole() bool { return s != nil && (s.End != protocol.Final || s.Outcome != nil) }

// Entry is the part of a summary that an Archive keeps in memory.
type Entry struct {
	protocol.JobBrief // Started is when the job was committed or, if that is unknown, created

	KeepUntil time.Time
	Region    string
	Copies    int // that the job requested
	Version   protocol.Digest
	Voidable  bool // see protocol.JobState
	IsWhole   bool // see Summary.IsWhole
	IsEmptied bool // the job was removed or freed, so it keeps no data
}

// Archive stores the summaries of ended jobs, and their histories for "job explain".
type Archive struct {
	store *storage.Store

	mu    sync.Mutex
	index map[protocol.CID]*Entry // an entry is replaced, and never modified
}

// OpenArchive reads the index of an archive. It ignores damaged summaries.
func OpenArchive(store *storage.Store) (*Archive, error) {
	a := &Archive{store: store, index: map[protocol.CID]*Entry{}}
	err := store.ListMeta(summaryPrefix, func(_ string, value []byte) error {
		if s := new(Summary); protocol.Decode(value, s) == nil {
			a.index[s.State.Job] = s.entry()
		}
		return nil
	})
	return a, err
}

func (s *Summary) entry() *Entry {
	e := &Entry{JobBrief: s.State.Brief(), KeepUntil: s.KeepUntil, Region: s.State.Region, Copies: s.State.Wanted}
	e.Voidable = s.State.Voidable
	e.IsWhole = s.IsWhole()
	e.IsEmptied = s.Removed() || s.State.Freed
	if e.Version = s.Version; e.Version == (protocol.Digest{}) { // differs from the versions of other ends
		e.Version = sha256.Sum256([]byte(string(s.End) + string(s.State.Root)))
	}
	if e.Started.IsZero() {
		e.Started = s.Created
	}
	return e
}

// Put stores a job's summary and history.
func (a *Archive) Put(s *Summary, history []protocol.Event) error {
	id := s.State.Job.String()
	err := a.store.PutMetas([]storage.Pair{
		{Key: summaryPrefix + id, Value: protocol.Encode(s)},
		{Key: historyPrefix + id, Value: protocol.Encode(history)},
	})
	if err != nil {
		return fmt.Errorf("archiving job %s: %w", id, err)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.index[s.State.Job] = s.entry()
	return nil
}

// Lookup returns a job's entry without reading the disk.
func (a *Archive) Lookup(job protocol.CID) (Entry, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if e := a.index[job]; e != nil {
		return *e, true
	}
	return Entry{}, false
}

// Entries returns all entries, in no particular order. The caller must not modify them.
func (a *Archive) Entries() []*Entry {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.AppendSeq(make([]*Entry, 0, len(a.index)), maps.Values(a.index))
}

// Summary returns a job's summary, or nil if the job is not archived.
func (a *Archive) Summary(job protocol.CID) *Summary {
	s := new(Summary)
	if _, ok := a.Lookup(job); !ok || !a.read(summaryPrefix, job, s) {
		return nil
	}
	return s
}

// History returns the history that was stored with a job's summary.
func (a *Archive) History(job protocol.CID) []protocol.Event {
	var events []protocol.Event
	if !a.read(historyPrefix, job, &events) {
		return nil
	}
	return events
}

func (a *Archive) read(prefix string, job protocol.CID, v any) bool {
	value, err := a.store.GetMeta(prefix + job.String())
	return err == nil && protocol.Decode(value, v) == nil
}

// Remove deletes a job's summary and history.
func (a *Archive) Remove(job protocol.CID) error {
	a.mu.Lock()
	delete(a.index, job)
	a.mu.Unlock()
	return errors.Join(a.store.DeleteMeta(summaryPrefix+job.String()), a.store.DeleteMeta(historyPrefix+job.String()))
}
