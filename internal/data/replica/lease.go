package replica

import (
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

const (
	// PinLease is how long a node keeps content that was placed for a pin that it does not store.
	// Garbage collection renews the lease for as long as the pin needs the copy.
	PinLease = time.Hour
	// defaultLease applies to copies that come without a time, such as those of another region.
	defaultLease = 7 * 24 * time.Hour
)

// Prefixes of the names of leases in the store. The root's CID follows.
const (
	PinLeasePrefix   = "pin/"
	heldLeasePrefix  = "held/"
	blockLeasePrefix = "alone/"
)

// PinLeaseEnd returns the end of a new lease for pinned content. It is rounded so that repeated
// placements seldom rewrite a lease.
func (s *Service) PinLeaseEnd() time.Time {
	return s.cluster.Clock.Now().Add(PinLease).Truncate(PinLease / 6)
}

// LeaseForPin keeps a local DAG for PinLease.
func (s *Service) LeaseForPin(root protocol.CID) error {
	return s.store.Lease(PinLeasePrefix+root.String(), []protocol.CID{root}, nil, s.cluster.Clock.Now().Add(PinLease))
}

// EndPinLease ends the lease of LeaseForPin. Any remaining pin keeps the DAG without it.
func (s *Service) EndPinLease(root protocol.CID) error {
	return s.store.Unlease(PinLeasePrefix + root.String())
}

// lease keeps the copies that another node placed here. Until is a Unix time, or 0 for the default.
func (s *Service) lease(roots, blocks []protocol.CID, until int64) error {
	now := s.cluster.Clock.Now()
	end := time.Unix(min(until, now.Add(protocol.MaxLife).Unix()), 0)
	prefix := heldLeasePrefix
	switch {
	case until == 0:
		end = now.Add(defaultLease)
	case end.Before(now.Add(PinLease + time.Minute)):
		prefix = PinLeasePrefix
	}
	var leases []storage.Lease
	for _, c := range roots {
		leases = append(leases, storage.Lease{Name: prefix + c.String(), Roots: []protocol.CID{c}, Until: end})
	}
	for _, c := range blocks {
		leases = append(leases, storage.Lease{Name: blockLeasePrefix + c.String(), Alone: []protocol.CID{c}, Until: end})
	}
	return s.store.LeaseAll(leases)
}
