package people

import (
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/core/net/mesh/setsync"
	"github.com/meshnode/meshnode/protocol"
)

// These bound the statements of one member and of one admin, so that none can displace those of the others.
const (
	maxPerMember = 256
	maxPerAdmin  = 8192
)

// sumBytes is the length of the hash by which members compare a statement.
const sumBytes = 16

// Config configures a Set. Every field is required.
type Config struct {
	Dir    datadir.Dir
	Sync   bool // the file must survive a power loss
	Self   *auth.Identity
	Roster *auth.Roster
	IsNew  bool // the node cannot have signed a statement that another member has
	// IsAlone reports whether the mesh has no other member, online or not.
	IsAlone func() bool
	// Changed is called after each change but those of Load, and told whether this node has signed a statement.
	Changed func(own bool)
	Logger  *slog.Logger
}

// Set holds the statements of all members of the mesh, in all regions. Each of this node's is on disk before it shows.
type Set struct {
	cfg       Config
	directory atomic.Pointer[Directory]

	mu       sync.Mutex
	records  []*record
	has      map[peer.ID]bool // by record.id
	bySigner map[peer.ID]int
	// isInformed means that the set has all claims of this node. That is not known from a loss of the file until the next
	// exchange. A request could then repeat the number of a lost claim, which would override it.
	isInformed bool
}

// Load returns the statements that earlier runs have stored. If the file is damaged, it returns a usable set along
// with the error, because the other members have the same statements.
func Load(cfg Config) (*Set, error) {
	s := &Set{cfg: cfg, has: map[peer.ID]bool{}, bySigner: map[peer.ID]int{}}
	stored, err := datadir.ReadList[protocol.Signed](cfg.Dir, datadir.PeopleFile, "statements")
	s.merge(stored, true)
	s.publish()

	// An empty list differs from a missing file. A node that is not informed signs only acceptances.
	isOwnAcceptance := func(r *record) bool { return r.By == cfg.Self.ID && r.isAcceptance() }
	showsInformed := func(r *record) bool { return !isOwnAcceptance(r) }
	isEmptyList := stored != nil && len(stored) == 0
	s.isInformed = isEmptyList || slices.ContainsFunc(s.records, showsInformed)
	if cfg.IsNew && !s.isInformed && err == nil {
		s.isInformed = true
		s.saveOrWarn()
	}
	return s, err
}

// Directory returns the present owners.
func (s *Set) Directory() *Directory { return s.directory.Load() }

// Refresh applies the roster's new removals.
func (s *Set) Refresh() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.publish()
}

// Add implements setsync.Set. It is called in each exchange, after which this node knows all that its peer does. That
// is the only time at which the node answers an acceptance by itself, because an outdated view could cause a conflict.
func (s *Set) Add(all []protocol.Signed) bool {
	s.mu.Lock()
	before := s.self().claim
	added := s.merge(all, false)
	if added {
		s.publish()
	}
	if added || !s.isInformed {
		s.saveOrWarn()
	}
	s.isInformed = true
	if after := s.self().claim; before != nil && after != nil && after.Person != before.Person { // as after a restore
		s.cfg.Logger.Warn("the other members have a later request of this node for an owner, which now counts; "+
			"to change that, run meshnode member owner", "before", before.Person, "now", after.Person)
	}
	signed, err := s.advance()
	s.mu.Unlock()

	if err != nil {
		s.cfg.Logger.Warn("failed to join this node's owner", "err", err)
	}
	if added || signed {
		s.cfg.Changed(signed)
	}
	return added || signed
}

// merge adds the valid statements that are new, and reports whether there was one. The caller holds mu.
func (s *Set) merge(all []protocol.Signed, fromDisk bool) (added bool) {
	for _, signed := range all {
		if s.has[idOf(signed)] {
			continue
		}
		r, err := open(signed, s.cfg.Self.Mesh)
		if err == nil {
			err = s.admit(r, fromDisk)
		}
		if err != nil {
			s.cfg.Logger.Info("ignoring a statement about a node's owner", "err", err)
			continue
		}
		s.insert(r)
		added = true
	}
	return added
}

// admit verifies the chain of a record, and fails unless its signer may add another. The caller holds mu.
func (s *Set) admit(r *record, fromDisk bool) (err error) {
	if r.signer, err = s.cfg.Roster.AdmitSigner(r.By, r.Chain); err != nil {
		return err
	}
	standing := s.cfg.Roster.Standing(r.signer)
	if standing.Unverifiable && !fromDisk {
		return protocol.ErrRemoved
	}

	limit := maxPerMember
	if r.hasRole(protocol.RoleAdmin) {
		limit = maxPerAdmin
	}
	isListed := standing.Lists(r.id) // a thief must not displace it
	if s.bySigner[r.By] >= limit && !isListed || len(s.records) >= setsync.MaxRecords {
		return fmt.Errorf("%w: node %s has signed %d statements about people", auth.ErrFull, r.By, s.bySigner[r.By])
	}
	return nil
}

func (s *Set) insert(r *record) {
	s.records = append(s.records, r)
	s.has[r.id] = true
	s.bySigner[r.By]++
}

// state signs and stores a statement of this node. The caller holds mu.
func (s *Set) state(st statement) error {
	self := s.cfg.Self
	st.Mesh = self.Mesh
	st.By = self.ID
	st.Chain = self.Chain.Encode()
	r, err := sign(st, self.Key)
	if err != nil || s.has[r.id] {
		return err
	}
	if err := s.admit(r, false); err != nil {
		return err
	}
	if err := s.save(append(slices.Clip(s.records), r)); err != nil {
		return err
	}
	s.insert(r)
	s.publish()
	return nil
}

func (s *Set) saveOrWarn() {
	if err := s.save(s.records); err != nil {
		s.cfg.Logger.Warn("failed to save the owners of the nodes; the node will ask the others after its next start", "err", err)
	}
}

func (s *Set) save(records []*record) error {
	all := make([]protocol.Signed, len(records))
	for i, r := range records {
		all[i] = r.signed
	}
	return s.cfg.Dir.Write(datadir.PeopleFile, protocol.Encode(all), s.cfg.Sync)
}

func (s *Set) publish() { s.directory.Store(evaluate(s.records, s.cfg.Roster.Standing)) }

func (r *record) sum() string { return string(r.id[len(r.id)-sumBytes:]) }

// Sums implements setsync.Set.
func (s *Set) Sums() (sums [][]byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.records {
		sums = append(sums, []byte(r.sum()))
	}
	return sums
}

// MissingFrom implements setsync.Set. The records keep the order of their arrival, so a node that gets an acceptance
// has also got every claim that its signer knew.
func (s *Set) MissingFrom(have [][]byte) (missing []protocol.Signed) {
	known := make(map[string]bool, len(have))
	for _, sum := range have {
		known[string(sum)] = true
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.records {
		if !known[r.sum()] && !s.cfg.Roster.Standing(r.signer).Unverifiable {
			missing = append(missing, r.signed)
		}
	}
	return setsync.Page(missing)
}
