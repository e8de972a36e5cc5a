package region

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxContacts bounds the contacts remembered for one region, and contactsPerSummary those that
	// a region names in its own summary.
	maxContacts        = 8
	contactsPerSummary = 4
	// maxSummaryAge is the age at which a summary is no longer forwarded or believed.
	maxSummaryAge = 5 * time.Minute
	// maxRegionSlots bounds the slots in a summary. It exceeds an int of 32 bits.
	maxRegionSlots int64 = auth.MaxRoster * view.MaxSlots
)

// Info describes a region. The numbers are hints, and are zero if the region has been silent
// for several minutes.
type Info struct {
	Name    string
	Own     bool      // it is this node's region
	Members int       // live members
	Slots   int       // the total of the live members' slots
	Free    int       // slots without a running or queued task
	Heard   time.Time // when a member of the region last summarized it; zero if never
	// Answered is when the region last sent its members, while it is watched; otherwise it is zero.
	Answered time.Time
}

// summary describes a region. Any member of the region can write one, and others may forward it.
type summary struct {
	_        struct{} `cbor:",toarray"`
	Region   string
	Members  int
	Slots    int
	Free     int
	Age      time.Duration // time since the summary was written
	Contacts []regionContact
}

// regionContact is a member through which its region can be reached.
type regionContact struct {
	_     struct{} `cbor:",toarray"`
	Peer  peer.ID
	Addrs [][]byte
}

func (s *summary) bounded() bool {
	validMembers := 0 <= s.Members && s.Members <= auth.MaxRoster
	validSlots := 0 <= s.Free && s.Free <= s.Slots && int64(s.Slots) <= maxRegionSlots
	validNumbers := validMembers && validSlots && s.Age >= 0
	hasTooManyAddrs := func(c regionContact) bool { return len(c.Addrs) > link.MaxAddrs }
	validContacts := len(s.Contacts) <= maxContacts && !slices.ContainsFunc(s.Contacts, hasTooManyAddrs)
	return protocol.CheckRegion(s.Region) == nil && validNumbers && validContacts
}

// Directory records which regions exist and which region each member is in. Within its bounds it
// never forgets, so that the parts of a partitioned mesh can find each other again. Its methods do
// not block and make no callbacks.
type Directory struct {
	own string

	mu           sync.Mutex
	regionByPeer map[peer.ID]string // from the peer's hello, or from a member of its region
	remotes      map[string]*remoteRegion
	moved        map[peer.ID]bool // peers that others report to have moved into this region
}

// remoteRegion is what is known about another region.
type remoteRegion struct {
	summary  summary
	at       time.Time       // when the summary was written
	contacts []regionContact // most recent first
}

// NewDirectory returns a directory that starts with the regions known from the previous run.
func NewDirectory(own string, known map[peer.ID]string) *Directory {
	d := &Directory{own: own, regionByPeer: map[peer.ID]string{}, remotes: map[string]*remoteRegion{}, moved: map[peer.ID]bool{}}
	for _, p := range slices.Sorted(maps.Keys(known)) {
		d.NoteContact(p, known[p])
	}
	return d
}

// SetRegion records the region of p, and reports whether that changed anything.
func (d *Directory) SetRegion(p peer.ID, region string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.moved, p)
	old, known := d.regionByPeer[p]
	if !known && len(d.regionByPeer) >= auth.MaxRoster {
		return false
	}
	d.regionByPeer[p] = region
	if old != region && d.remotes[old] != nil {
		d.remotes[old].drop(p)
	}
	d.remote(region)
	return old != region
}

// MarkMoved records that others consider p a member of this region. The next SetRegion for p clears
// the mark.
func (d *Directory) MarkMoved(p peer.ID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.moved) >= protocol.MaxRegionMembers {
		clear(d.moved) // true reports will be repeated
	}
	d.moved[p] = true
}

// MayHaveMoved reports whether p may have moved into this region.
func (d *Directory) MayHaveMoved(p peer.ID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.moved[p]
}

// NoteContact records a connection to p, which becomes the preferred contact for its region.
func (d *Directory) NoteContact(p peer.ID, region string) {
	d.SetRegion(p, region)
	d.mu.Lock()
	defer d.mu.Unlock()
	if a := d.remote(region); a != nil {
		a.pushContact(regionContact{Peer: p, Addrs: a.drop(p)})
	}
}

// remote returns the entry for a region, creating it if there is room. It returns nil for this
// node's region. The caller holds d.mu.
func (d *Directory) remote(region string) *remoteRegion {
	if region == d.own {
		return nil
	}
	if d.remotes[region] == nil && len(d.remotes) < protocol.MaxRegions {
		d.remotes[region] = &remoteRegion{}
	}
	return d.remotes[region]
}

// pushContact makes c the first contact to try.
func (a *remoteRegion) pushContact(c regionContact) {
	a.contacts = append([]regionContact{c}, a.contacts[:min(len(a.contacts), maxContacts-1)]...)
}

// drop removes a contact and returns its addresses.
func (a *remoteRegion) drop(p peer.ID) (addrs [][]byte) {
	a.contacts = slices.DeleteFunc(a.contacts, func(c regionContact) bool {
		if c.Peer == p {
			addrs = c.Addrs
		}
		return c.Peer == p
	})
	return addrs
}

// applySummary stores another region's summary and returns the contacts in it. Contacts from
// earlier summaries are kept too, up to the bound, so that the parts of a split region can find
// each other through this one.
func (d *Directory) applySummary(s *summary, now time.Time) []regionContact {
	d.mu.Lock()
	defer d.mu.Unlock()
	a := d.remote(s.Region)
	if a == nil {
		return nil
	}
	if at := now.Add(-s.Age); at.After(a.at) {
		a.summary, a.at = *s, at
	}
	var named []regionContact
	for _, c := range s.Contacts {
		if r, known := d.regionByPeer[c.Peer]; known && r != s.Region || len(c.Addrs) == 0 {
			continue
		}
		a.drop(c.Peer)
		a.pushContact(c)
		named = append(named, c)
	}
	return named
}

// RegionOf returns the region of p, or "" if it is unknown.
func (d *Directory) RegionOf(p peer.ID) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.regionByPeer[p]
}

// IsForeign reports whether p is known to be in another region.
func (d *Directory) IsForeign(p peer.ID) bool {
	r := d.RegionOf(p)
	return r != "" && r != d.own
}

// Names returns the other regions, sorted.
func (d *Directory) Names() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Sorted(maps.Keys(d.remotes))
}

// contacts returns a region's contacts, best first.
func (d *Directory) contacts(region string) []peer.ID {
	d.mu.Lock()
	defer d.mu.Unlock()
	var out []peer.ID
	if a := d.remotes[region]; a != nil {
		for _, c := range a.contacts {
			out = append(out, c.Peer)
		}
	}
	return out
}

// dropContact removes a contact that could not be reached.
func (d *Directory) dropContact(region string, p peer.ID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if a := d.remotes[region]; a != nil && len(a.contacts) > 1 { // the last contact is retried forever
		a.drop(p)
	}
}

// summaries returns the summaries that are fresh enough to forward, sorted by region.
func (d *Directory) summaries(now time.Time) []summary {
	d.mu.Lock()
	defer d.mu.Unlock()
	var out []summary
	for _, name := range slices.Sorted(maps.Keys(d.remotes)) {
		a := d.remotes[name]
		if age := now.Sub(a.at); age < maxSummaryAge {
			s := a.summary
			s.Age, s.Contacts = max(0, age), slices.DeleteFunc(slices.Clone(a.contacts), func(c regionContact) bool { return len(c.Addrs) == 0 })
			out = append(out, s)
		}
	}
	return out
}

// Infos describes the other regions, sorted by name.
func (d *Directory) Infos(now time.Time) []Info {
	d.mu.Lock()
	defer d.mu.Unlock()
	out := make([]Info, 0, len(d.remotes))
	for name, a := range d.remotes {
		info := Info{Name: name, Heard: a.at}
		if now.Sub(a.at) < maxSummaryAge {
			info.Members, info.Slots, info.Free = a.summary.Members, a.summary.Slots, a.summary.Free
		}
		out = append(out, info)
	}
	slices.SortFunc(out, func(a, b Info) int { return cmp.Compare(a.Name, b.Name) })
	return out
}
