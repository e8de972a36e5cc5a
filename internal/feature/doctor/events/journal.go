package events

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Keys in the store's metadata.
const (
	entryPrefix = "events/journal/" // and an entry's number modulo maxEntries
	totalsKey   = "events/totals"
	markPrefix  = "events/job/" // and the job's ID
	positionKey = "events/position"
	commandKey  = "events/command" // exists if the node was last started with a command
)

const (
	// maxEntries bounds the journal, and maxText the text of an event.
	maxEntries = 4096
	maxText    = 1024
)

// errTooSlow ends a follower whose next event has left the journal.
var errTooSlow = errors.New("events were dropped, because they were read too slowly")

// entry is an event in the journal.
type entry struct {
	Seq      int           `cbor:"1,keyasint"`
	Event    api.MeshEvent `cbor:"2,keyasint"`
	Pending  bool          `cbor:"3,keyasint,omitempty"` // the command has yet to accept it
	Failures int           `cbor:"4,keyasint,omitempty"`

	running bool
	slowAt  time.Time // when its running command stops counting against maxFresh
	retryAt time.Time
	failure error // the latest
}

// totals are the sums of all entries that the journal has ever had.
type totals struct {
	Kinds       map[string]int64 `cbor:"1,keyasint,omitempty"`
	Undelivered int64            `cbor:"2,keyasint,omitempty"`
	GaveUp      time.Time        `cbor:"3,keyasint,omitzero"` // when Undelivered last grew
}

// journal holds the latest events, and the state of their delivery. It is safe for concurrent use.
//
// Invariants: the entries are in the order of their numbers. An entry is stored before anyone sees it. A pending entry
// stays so until the command has accepted it or it counts as undelivered.
type journal struct {
	store   *storage.Store
	changed lifetime.Broadcast

	mu      sync.Mutex
	entries []*entry
	next    int
	totals  totals

	running  int   // commands
	retrying int   // of those
	failure  error // of the command's latest run
}

// load reads a stored value, and reports whether there is one. A damaged value counts as none.
func load(store *storage.Store, key string, v any) bool {
	value, err := store.GetMeta(key)
	return err == nil && protocol.Decode(value, v) == nil
}

func openJournal(store *storage.Store) (*journal, error) {
	j := &journal{store: store, totals: totals{Kinds: map[string]int64{}}}
	load(store, totalsKey, &j.totals)
	err := store.ListMeta(entryPrefix, func(_ string, value []byte) error {
		if e := new(entry); protocol.Decode(value, e) == nil {
			j.entries = append(j.entries, e)
			j.next = max(j.next, e.Seq+1)
		}
		return nil
	})

	// The keys form a ring, which begins behind the newest entry.
	oldest := 1 + slices.IndexFunc(j.entries, func(e *entry) bool { return e.Seq == j.next-1 })
	j.entries = slices.Concat(j.entries[oldest:], j.entries[:oldest])
	return j, err
}

func (j *journal) write(e *entry) error {
	return j.store.PutMetas([]storage.Pair{
		{Key: fmt.Sprintf("%s%06d", entryPrefix, e.Seq%maxEntries), Value: protocol.Encode(e)},
		{Key: totalsKey, Value: protocol.Encode(j.totals)},
	})
}

// displaced returns the entry whose place the next one takes, or nil.
func (j *journal) displaced() *entry {
	if len(j.entries) == 0 || j.next-j.entries[0].Seq < maxEntries {
		return nil
	}
	return j.entries[0]
}

// awaitRoom waits while a new entry would displace one that a working command has not yet had.
func (j *journal) awaitRoom(ctx context.Context) error {
	for {
		changed := j.changed.Next()
		j.mu.Lock()
		e := j.displaced()
		isUntried := e != nil && e.Pending && e.Failures == 0
		mustWait := isUntried && j.failure == nil
		j.mu.Unlock()
		if !mustWait || !lifetime.Await(ctx, changed) {
			return ctx.Err()
		}
	}
}

// add stores an event. It returns the ID of the pending event that it has displaced, or "".
func (j *journal) add(event api.MeshEvent, pending bool) (lost string, err error) {
	event.Text = protocol.Cut(event.Text, maxText)
	event.Name = protocol.Cut(event.Name, protocol.MaxName)
	j.mu.Lock()
	defer j.mu.Unlock()

	before := j.totals
	e, old := &entry{Seq: j.next, Event: event, Pending: pending}, j.displaced()
	if old != nil && old.Pending {
		lost = old.Event.ID
		j.totals.giveUp()
	}
	j.totals.Kinds[string(event.Kind)]++
	if err := j.write(e); err != nil {
		j.totals = before
		j.totals.Kinds[string(event.Kind)]--
		return "", err
	}

	if old != nil {
		old.Pending = false
		j.entries = j.entries[1:]
	}
	j.entries = append(j.entries, e)
	j.next++
	j.changed.Notify()
	return lost, nil
}

func (t *totals) giveUp() {
	t.Undelivered++
	t.GaveUp = time.Now()
}

// startOfLast returns the number of the first of the last n entries.
func (j *journal) startOfLast(n int) int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.next - min(n, len(j.entries))
}

// follow calls each with the events from a number on, until it fails or ctx is done.
func (j *journal) follow(ctx context.Context, from int, each func(api.MeshEvent) error) error {
	for {
		changed := j.changed.Next()
		j.mu.Lock()
		unread := j.next - from
		entries := slices.Clone(j.entries[max(0, len(j.entries)-unread):])
		j.mu.Unlock()
		if len(entries) < unread {
			return errTooSlow
		}

		for _, e := range entries {
			if err := each(e.public()); err != nil {
				return err
			}
		}
		from += unread
		if !lifetime.Await(ctx, changed) {
			return ctx.Err()
		}
	}
}

// public returns the event in a form that storing it does not change. It needs no lock.
func (e *entry) public() api.MeshEvent {
	event := e.Event
	event.Time = event.Time.UTC().Truncate(time.Second)
	return event
}

func (j *journal) counts() api.EventCounts {
	j.mu.Lock()
	defer j.mu.Unlock()
	c := api.EventCounts{Kinds: map[string]int64{}, Undelivered: j.totals.Undelivered}
	for _, kind := range api.MeshEventKinds() {
		c.Kinds[string(kind)] = j.totals.Kinds[string(kind)]
	}
	for _, e := range j.entries {
		if e.Pending {
			c.Pending++
		}
	}
	return c
}
