package duplicate

import (
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
)

const (
	// presenceInterval is how often a node sends its presence to a member that does not hold its stream
	// open. It uses fastPresenceInterval when a member has recently heard from another run of it, which
	// is usually just the previous run.
	presenceInterval     = 10 * time.Second
	fastPresenceInterval = 2 * time.Second
	// presenceTTL is how long a silent run is remembered.
	presenceTTL = 4 * presenceInterval
	// duplicateTTL is how long two runs count as concurrent after the last evidence. While both
	// run, there is new evidence every fastPresenceInterval.
	duplicateTTL = 2 * presenceInterval
	// presenceTimeout bounds one report and its reply.
	presenceTimeout = 10 * time.Second
	// maxBoots bounds the runs remembered for one member.
	maxBoots = 4
)

// presence identifies one run of a node.
type presence struct {
	_     struct{} `cbor:",toarray"`
	Boot  uint64
	Name  string
	Addrs [][]byte
}

// presenceReply lists the other concurrent runs of the sender's identity. Soon means that there may
// be one, so the sender should ask again soon.
type presenceReply struct {
	_      struct{} `cbor:",toarray"`
	Others []presence
	Soon   bool
}

// registry records the runs of each member that have reported recently. It is safe for concurrent
// use.
type registry struct {
	mu    sync.Mutex
	boots map[peer.ID][]bootRecord
}

type bootRecord struct {
	presence
	at         time.Time // when the run last reported
	overlapped time.Time // when it last alternated with another run
}

// record stores a presence of p. Concurrent runs report alternately, which a run that has ended
// cannot do. The reply lists the runs that have reported since this run's previous report.
func (r *registry) record(p peer.ID, current presence, now time.Time) (answer presenceReply, isNew bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.boots == nil {
		r.boots = map[peer.ID][]bootRecord{}
	}
	r.forget(now)
	all := r.boots[p]
	self := bootRecord{presence: current, at: now}
	if i := slices.IndexFunc(all, func(s bootRecord) bool { return s.Boot == current.Boot }); i >= 0 {
		old := all[i]
		all = slices.Delete(all, i, i+1)
		for _, s := range all {
			if s.at.After(old.at) {
				answer.Others = append(answer.Others, s.presence)
			}
		}
		self.overlapped = old.overlapped
		if len(answer.Others) > 0 {
			self.overlapped, isNew = now, now.Sub(old.overlapped) > presenceTTL
		}
	}
	answer.Soon = len(all) > 0
	r.boots[p] = append(all[max(0, len(all)-maxBoots+1):], self) // the latest report goes last
	return answer, isNew
}

// forget drops silent runs. The caller holds r.mu.
func (r *registry) forget(now time.Time) {
	for p, all := range r.boots {
		all = slices.DeleteFunc(all, func(s bootRecord) bool { return now.Sub(s.at) > presenceTTL })
		r.boots[p] = all
		if len(all) == 0 {
			delete(r.boots, p)
		}
	}
}

// duplicates returns the concurrent runs of each member that has more than one.
func (r *registry) duplicates(now time.Time) map[peer.ID][]api.Twin {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forget(now)
	out := map[peer.ID][]api.Twin{}
	for p, all := range r.boots {
		var both []api.Twin
		for _, s := range all {
			if now.Sub(s.overlapped) <= duplicateTTL {
				both = append(both, s.duplicate(p))
			}
		}
		if len(both) > 1 {
			out[p] = both
		}
	}
	return out
}

func (p *presence) bounded() bool {
	return len(p.Name) <= view.MaxName && len(p.Addrs) <= maxPresenceAddrs &&
		!slices.ContainsFunc(p.Addrs, func(b []byte) bool { return len(b) > link.MaxAddrBytes })
}

// maxPresenceAddrs bounds the addresses in a presence. They are only for display.
const maxPresenceAddrs = 2

func (p *presence) duplicate(id peer.ID) api.Twin {
	return api.Twin{Name: p.Name, Addrs: link.WithID(link.DecodeAddrs(p.Addrs), id)}
}
