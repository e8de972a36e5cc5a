package mark

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/core/net/mesh/setsync"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// sumBytes is the length of the hash by which members compare a mark.
	sumBytes = 16
	// maxCorrections bounds how often one run of a node supersedes a mark in its name that it did not
	// expect. Two nodes that share a key would otherwise contradict each other without end.
	maxCorrections = 3
)

// Config configures a Set. Every field is required.
type Config struct {
	Dir  datadir.Dir
	Sync bool // the file must survive a power loss
	Key  crypto.PrivKey
	// Self is what this node states in this run. Version and RanksHolders continue from the last one.
	Self     Mark
	Boot     uint64 // of this run
	IsMember func(peer.ID) bool
	// Changed is called after each change but those of Load, and told whether this node's mark is new.
	Changed func(own bool)
	Logger  *slog.Logger
}

// Set holds the newest mark of each member of the mesh, in all regions. Sets that have seen the same marks
// are equal, whatever the order. A change is written to disk before it shows.
//
// A mark may arrive before its member's certificate, so the set also holds marks of unknown nodes.
type Set struct {
	cfg   Config
	state atomic.Pointer[state]

	mu          sync.Mutex // serializes changes
	self        Mark       // what this node means to state
	corrections int
}

// state is the content of a Set. It is immutable.
type state struct {
	records   map[peer.ID]record
	portables map[peer.ID]bool
	restarts  map[peer.ID]Restart
}

type record struct {
	Mark
	signed protocol.Signed
	sum    []byte
}

func newRecord(m Mark, s protocol.Signed) record {
	sum := sha256.Sum256(s.Body)
	return record{Mark: m, signed: s, sum: sum[:sumBytes]}
}

// supersedes orders the marks of one node. The bytes decide if it has used a version twice.
func (r record) supersedes(old record) bool {
	return cmp.Or(cmp.Compare(r.Version, old.Version), bytes.Compare(r.signed.Body, old.signed.Body)) > 0
}

// Load returns the marks that earlier runs have stored, and this node's. If the file is damaged, it returns
// a usable set along with the error, because the other members have the same marks.
func Load(cfg Config) (*Set, error) {
	s := &Set{cfg: cfg, self: cfg.Self}
	s.self.Name = strings.ToValidUTF8(s.self.Name, "")
	stored, err := datadir.ReadList[protocol.Signed](cfg.Dir, datadir.MarksFile, "marks")
	records := map[peer.ID]record{}
	s.merge(records, stored)
	if announced := records[s.self.Node].Restart; announced.Boot == cfg.Boot {
		s.self.Restart = announced
	}
	if s.restate(records) {
		s.save(records)
	}
	s.publish(records)
	return s, err
}

// Of returns the mark of a node, or the zero Mark.
func (s *Set) Of(id peer.ID) Mark { return s.state.Load().records[id].Mark }

// Portables returns the nodes that are portable, or nil. The caller must not change the map.
func (s *Set) Portables() map[peer.ID]bool { return s.state.Load().portables }

// Restarts returns the last announcement of each node whose process has one. The caller must not change the map.
func (s *Set) Restarts() map[peer.ID]Restart { return s.state.Load().restarts }

// SetRestart states this node's restart.
func (s *Set) SetRestart(r Restart) { s.amend(func(m *Mark) { m.Restart = r }) }

// SetDrained states whether this node has drained.
func (s *Set) SetDrained(on bool) { s.amend(func(m *Mark) { m.Drained = on }) }

// RankHolders states that this node's region ranks portable nodes last as holders. It cannot be undone.
func (s *Set) RankHolders() { s.amend(func(m *Mark) { m.RanksHolders = true }) }

func (s *Set) amend(edit func(*Mark)) {
	s.change(func(map[peer.ID]record) bool {
		edit(&s.self)
		return false
	})
}

// Add implements setsync.Set.
func (s *Set) Add(all []protocol.Signed) bool {
	if len(all) == 0 {
		return false
	}
	return s.change(func(records map[peer.ID]record) bool { return s.merge(records, all) })
}

// change applies edit to a copy of the records, and brings this node's mark up to date. Both edit and
// change report whether anything has changed.
func (s *Set) change(edit func(map[peer.ID]record) bool) bool {
	s.mu.Lock()
	before := s.state.Load().records
	records := maps.Clone(before)
	edited := edit(records)
	if records[s.self.Node].Mark != before[s.self.Node].Mark {
		s.corrections++
	}
	restated := s.corrections <= maxCorrections && s.restate(records)
	changed := edited || restated
	if changed {
		s.save(records)
		s.publish(records)
	}
	s.mu.Unlock()

	if changed {
		s.cfg.Changed(restated)
	}
	return changed
}

// merge adds the valid marks that are newer than those in records, and reports whether there was one.
func (s *Set) merge(records map[peer.ID]record, all []protocol.Signed) (added bool) {
	for _, signed := range all {
		m, err := decode(signed)
		r := newRecord(m, signed)
		old, known := records[m.Node]
		if err != nil || m.Mesh != s.self.Mesh || !r.supersedes(old) {
			continue
		}
		if !known && !s.makeRoom(records, m.Node) {
			continue
		}
		if err := verify(signed, m.Node); err != nil {
			s.cfg.Logger.Info("ignoring an invalid mark", "node", m.Node, "err", err)
			continue
		}
		records[m.Node], added = r, true
	}
	return added
}

// makeRoom reports whether records can take the mark of another node. Members displace other nodes.
func (s *Set) makeRoom(records map[peer.ID]record, id peer.ID) bool {
	const limit = setsync.MaxPage - 1 // this node's own mark always fits
	if len(records) >= limit && s.cfg.IsMember(id) {
		maps.DeleteFunc(records, func(other peer.ID, _ record) bool { return !s.cfg.IsMember(other) })
	}
	return len(records) < limit
}

// restate signs a new mark of this node if the one in records does not say what the node means to. Every
// node repeats that its region ranks holders, so that this outlives the member that stated it first.
// For example, a node that was restored from a backup meets its own later mark, and signs a higher version.
func (s *Set) restate(records map[peer.ID]record) bool {
	for id, r := range records {
		if r.RanksHolders && r.Region == s.self.Region && s.cfg.IsMember(id) {
			s.self.RanksHolders = true
		}
	}
	current, stated := records[s.self.Node]
	next := s.self
	next.Version = current.Version
	if next == current.Mark || !stated && !next.says() {
		return false
	}

	next.Version++
	signed, err := sign(next, s.cfg.Key)
	if err != nil {
		s.cfg.Logger.Warn("failed to sign this node's mark", "err", err)
		return false
	}
	records[next.Node] = newRecord(next, signed)
	return true
}

func (s *Set) save(records map[peer.ID]record) {
	var all []protocol.Signed
	for _, id := range slices.Sorted(maps.Keys(records)) {
		all = append(all, records[id].signed)
	}
	if err := s.cfg.Dir.Write(datadir.MarksFile, protocol.Encode(all), s.cfg.Sync); err != nil {
		s.cfg.Logger.Warn("failed to save which members are portable; the node will ask the others after its next start", "err", err)
	}
}

func (s *Set) publish(records map[peer.ID]record) {
	next := &state{records: records, restarts: map[peer.ID]Restart{}}
	for id, r := range records {
		if r.Restart.Boot != 0 {
			next.restarts[id] = r.Restart
		}
		if !r.Portable {
			continue
		}
		if next.portables == nil {
			next.portables = map[peer.ID]bool{}
		}
		next.portables[id] = true
	}
	s.state.Store(next)
}

// Sums implements setsync.Set.
func (s *Set) Sums() (sums [][]byte) {
	for _, r := range s.state.Load().records {
		sums = append(sums, r.sum)
	}
	return sums
}

// MissingFrom implements setsync.Set. A full set fits in one message.
func (s *Set) MissingFrom(have [][]byte) (missing []protocol.Signed) {
	known := make(map[string]bool, len(have))
	for _, sum := range have {
		known[string(sum)] = true
	}
	for _, r := range s.state.Load().records {
		if !known[string(r.sum)] {
			missing = append(missing, r.signed)
		}
	}
	return missing
}
