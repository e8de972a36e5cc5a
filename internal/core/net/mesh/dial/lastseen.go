package dial

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

// LastSeenSaveInterval is how often the times of live members are saved. New members are saved
// at once. After a crash, the others appear to have been seen up to this much earlier.
const LastSeenSaveInterval = 10 * time.Minute

// LastSeen records each member's name and when it was last seen, across restarts. It is for
// display, for the order of the first dials, and for the departure of ephemeral members.
type LastSeen struct {
	mu    sync.Mutex
	known map[peer.ID]sighting
	dirty bool      // there is an entry that is not on disk
	saved time.Time // when the file was last written
}

// sighting is the stored record of one member.
type sighting struct {
	_       struct{} `cbor:",toarray"`
	Peer    peer.ID
	Name    string
	Version string
	Seen    int64 // Unix seconds
}

// LoadLastSeen reads the records of the previous run. The result is usable even on error.
func LoadLastSeen(h datadir.Dir) (*LastSeen, error) {
	m := &LastSeen{known: map[peer.ID]sighting{}}
	all, err := datadir.ReadList[sighting](h, datadir.LastSeenFile, "members")
	for _, t := range all[:min(len(all), MaxBook)] {
		t.Name = protocol.Cut(t.Name, view.MaxName)
		t.Version = protocol.Cut(t.Version, view.MaxVersion)
		m.known[t.Peer] = t
	}
	return m, err
}

// update merges new sightings into the records.
func (m *LastSeen) update(now []sighting) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, t := range now {
		old, known := m.known[t.Peer]
		t.Seen = max(t.Seen, old.Seen)
		if !known && len(m.known) >= MaxBook {
			forgetOldest(m.known, func(s sighting) int64 { return s.Seen })
		}
		m.dirty = m.dirty || old.Name != t.Name || !known
		m.known[t.Peer] = t
	}
}

// sorted returns all records, most recently seen first. The caller holds m.mu.
func (m *LastSeen) sorted() []sighting {
	return slices.SortedFunc(maps.Values(m.known), func(a, b sighting) int {
		return cmp.Or(cmp.Compare(b.Seen, a.Seen), cmp.Compare(a.Peer, b.Peer))
	})
}

// All returns the records, most recently seen first.
func (m *LastSeen) All() []sighting {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.sorted()
}

// times returns when each member was last seen, in Unix seconds.
func (m *LastSeen) times() map[peer.ID]int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := make(map[peer.ID]int64, len(m.known))
	for p, t := range m.known {
		out[p] = t.Seen
	}
	return out
}

// Save writes the records if a save is due, or if last is set.
func (m *LastSeen) Save(h datadir.Dir, now time.Time, last bool) error {
	m.mu.Lock()
	due := m.dirty || last || now.Sub(m.saved) > LastSeenSaveInterval
	all := m.sorted()
	if due {
		m.dirty, m.saved = false, now
	}
	m.mu.Unlock()
	if !due || len(all) == 0 {
		return nil
	}
	return h.Write(datadir.LastSeenFile, protocol.Encode(all), false)
}

// Sightings returns a nameless record for each peer in the book.
func (k *Book) Sightings() []sighting {
	k.mu.Lock()
	defer k.mu.Unlock()
	out := make([]sighting, 0, len(k.entries))
	for _, p := range k.entries {
		out = append(out, sighting{Peer: p.Peer, Seen: p.Seen})
	}
	return out
}

// Observe records the other members of a view as seen.
func (m *LastSeen) Observe(members []view.Member, now time.Time) {
	var seen []sighting
	for _, x := range members {
		if x.State == view.StateAlive || x.State == view.StateSuspect {
			x.LastSeen = now // other members have seen it, even if this node has not
		}
		if !x.Self {
			seen = append(seen, sighting{Peer: x.ID, Name: x.Name, Version: x.Version, Seen: x.LastSeen.Unix()})
		}
	}
	m.update(seen)
}

// Of returns when a member was last seen, or the zero time.
func (m *LastSeen) Of(p peer.ID) time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	if t, known := m.known[p]; known {
		return time.Unix(t.Seen, 0)
	}
	return time.Time{}
}

// NameOf returns the name with which a member was last seen, or "".
func (m *LastSeen) NameOf(p peer.ID) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.known[p].Name
}
