package events

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/disk/budget"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/job/client"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// parallelReads bounds the members, and the jobs, that are queried at once.
	parallelReads = 16
	// shortEvery is the interval between two counts of the under-replicated content.
	shortEvery = time.Minute
)

// position is where a watcher continues after a restart.
type position struct {
	Began      time.Time `cbor:"1,keyasint,omitzero"`  // when this node first listened, by its own clock
	HadCommand bool      `cbor:"2,keyasint,omitempty"` // it had a command then
	// Cursors has an entry for each member whose jobs have been read at least once.
	Cursors map[peer.ID]protocol.ChangeCursor `cbor:"3,keyasint,omitempty"`
	Mesh    meshMarks                         `cbor:"4,keyasint"`
}

// change is a job that may have new events.
type change struct {
	state *protocol.JobState // the members' views, merged; nil if the job is only unsettled
	// horizon is position.Began on the clocks of those members. It is zero unless all were read for the first time.
	horizon time.Time
}

// watcher reads the mesh, and adds the events that it derives to the journal.
//
// Invariant: every change before the position's cursors is in a stored mark.
type watcher struct {
	Config
	journal *journal

	position position
	stored   []byte // the position in the store
	readers  map[peer.ID]*client.ChangeReader
	backlog  map[protocol.CID]change
	names    map[peer.ID]string // of the members

	counted   time.Time // the last count of copies
	nextSweep time.Time // of the marks
}

func newWatcher(cfg Config, j *journal) *watcher {
	w := &watcher{Config: cfg, journal: j, backlog: map[protocol.CID]change{}}
	if !load(cfg.Store, positionKey, &w.position) {
		w.position = position{}
	}
	return w
}

// begin fixes the time before which events are history. A node's first command resets it, because the last
// listener may have left months ago.
func (w *watcher) begin() error {
	hasCommand := w.Command != ""
	isFirstCommand := hasCommand && !w.position.HadCommand
	if !w.position.Began.IsZero() && !isFirstCommand {
		return nil
	}
	if err := w.Store.ListMeta(markPrefix, func(key string, _ []byte) error { return w.Store.DeleteMeta(key) }); err != nil {
		return err
	}
	w.position = position{Began: time.Now(), HadCommand: hasCommand}
	return w.storePosition()
}

func (w *watcher) storePosition() error {
	value := protocol.Encode(w.position)
	if bytes.Equal(value, w.stored) {
		return nil
	}
	if err := w.Store.PutMeta(positionKey, value); err != nil {
		return err
	}
	w.stored = value
	return nil
}

// poll records the new events, and reports whether any job has changed. It fails only if the store does, or ctx is done.
func (w *watcher) poll(ctx context.Context) (busy bool, err error) {
	if err := w.begin(); err != nil {
		return false, err
	}
	if err := w.checkMesh(ctx); err != nil {
		return false, err
	}
	if err := w.sweepMarks(ctx); err != nil {
		return false, err
	}
	read, busy := w.readChanges(ctx)
	if err := w.examineBacklog(ctx); err != nil {
		return busy, err
	}
	for _, id := range read {
		w.position.Cursors[id] = w.readers[id].Cursor
	}
	return busy, w.storePosition()
}

// record adds events to the journal.
func (w *watcher) record(ctx context.Context, events []api.MeshEvent) error {
	hasCommand := w.Command != ""
	for _, e := range events {
		if hasCommand {
			if err := w.journal.awaitRoom(ctx); err != nil {
				return err
			}
		}
		lost, err := w.journal.add(e, hasCommand)
		if err != nil {
			return err
		}
		if lost != "" {
			w.Logger.Error("dropped an event that the on-event command has not accepted", "event", lost)
		}
	}
	return nil
}

// checkMesh records the events of the members and the copies.
func (w *watcher) checkMesh(ctx context.Context) error {
	var self member
	var others []member
	w.names = map[peer.ID]string{}
	for _, m := range slices.Concat(w.Cluster.Members(), w.Cluster.Away()) {
		p := member{
			id: m.ID, name: cmp.Or(m.Name, m.ID.String()), state: api.PeerState(m.State),
			portable: w.Cluster.Portable(m.ID), exited: w.Cluster.Exited(m.ID),
		}
		if p.state == api.Alive && w.Cluster.HasRole(m.ID, protocol.RoleStore) {
			p.space = budget.Balance{Used: m.Load.Bytes, Free: m.Load.FreeDisk}
		}
		w.names[m.ID] = p.name
		removed, _ := w.Cluster.Revoked(m.ID)
		if m.Self {
			self = p
		} else if !removed {
			others = append(others, p)
		}
	}

	now, marks := time.Now(), w.position.Mesh
	events := marks.absences(now, self, others)
	events = append(events, marks.fullStores(now, append(others, self))...)
	if now.Sub(w.counted) >= shortEvery {
		w.counted = now
		if short, complete := w.Short(ctx); complete {
			events = append(events, marks.shortage(now, short)...)
		}
	}
	if err := w.record(ctx, events); err != nil {
		return err
	}
	w.position.Mesh = marks
	return w.storePosition() // at once, because an event that is derived again has another ID
}

// updateReaders keeps a reader for each member, and drops the cursors of former ones.
func (w *watcher) updateReaders() {
	readers, cursors := map[peer.ID]*client.ChangeReader{}, map[peer.ID]protocol.ChangeCursor{}
	for _, m := range slices.Concat(w.Cluster.Members(), w.Cluster.Away()) {
		cursor, wasRead := w.position.Cursors[m.ID]
		if wasRead {
			cursors[m.ID] = cursor
		}
		readers[m.ID] = w.readers[m.ID]
		if readers[m.ID] == nil {
			readers[m.ID] = w.Jobs.ReadChanges(m.ID, cursor)
		}
	}
	w.readers, w.position.Cursors = readers, cursors
}

// readChanges adds the jobs that have changed on the live members to the backlog. It returns the members that it has
// read to the end, and whether any job has changed.
func (w *watcher) readChanges(ctx context.Context) (read []peer.ID, found bool) {
	ctx = network.WithNoDial(ctx, "reading changed jobs")
	w.updateReaders()
	members := slices.DeleteFunc(slices.Clone(w.Cluster.Alive()), func(id peer.ID) bool { return w.readers[id] == nil })
	errs := make([]error, len(members))
	var mu sync.Mutex
	fanout.Each(parallelReads, members, func(i int, id peer.ID) {
		_, wasRead := w.position.Cursors[id]
		errs[i] = w.readers[id].Read(ctx, func(st protocol.JobState, clock time.Time) {
			if !w.Cluster.IsLocal(st.Region) { // a borrowed worker knows little about the job
				return
			}
			c := change{state: &st}
			if !wasRead {
				c.horizon = clock.Add(-time.Since(w.position.Began))
			}
			mu.Lock()
			defer mu.Unlock()
			found = true
			w.backlog[st.Job] = c.merge(w.backlog[st.Job])
		})
	})

	for i, id := range members {
		if errs[i] != nil {
			w.Logger.Debug("failed to read a member's changed jobs", "peer", id, "error", errs[i])
			continue
		}
		read = append(read, id)
	}
	return read, found
}

// merge combines two changes of a job. The earlier horizon counts, so that in doubt an event is reported.
func (c change) merge(other change) change {
	if other.state != nil && other.horizon.Before(c.horizon) {
		c.horizon = other.horizon
	}
	c.state = client.Merge(other.state, c.state)
	return c
}
