package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// SegmentLeasePrefix begins the name of a protocol.SegmentLease in the store. The piece's bucket, the
// piece, the owner and the number of copies follow. A pinned lease has no deadline there, so a release
// that does not know the prefix keeps the piece too.
const SegmentLeasePrefix = "segment/"

// staysSuffix ends the stored name of a lease that has Stays. It is no part of the lease's identity. If both
// names are stored, the one without it counts.
const staysSuffix = "/stays"

var (
	forever     = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)
	errDropping = errors.New("the node is dropping its copy")
)

// Permanent reports whether a lease has no deadline, because it lasts while its owner is pinned.
func Permanent(l storage.Lease) bool { return !l.Until.Before(forever) }

// ForJob reports whether a piece's lease belongs to a job. The ID of a write is raw.
func ForJob(item scheduler.Item) bool {
	return !item.Primary && item.Owner.Codec() == protocol.CodecDagCBOR
}

// Segments is the record of the pieces of spread content that a node keeps. It represents each lease on
// a piece as a scheduler.Item.
type Segments struct {
	store   *storage.Store
	now     func() time.Time
	changed func(bucket int)

	reviewing lifetime.Turn // held throughout Review

	mu       sync.Mutex            // serializes the changes, and guards the fields below
	dropping map[string]bool       // by name; see Drop
	renewed  map[protocol.CID]bool // the pieces that were leased during the review; nil between reviews
}

// OnChange sets the function to call when a bucket has gained or lost a lease. It must be called before
// the node starts.
func (s *Segments) OnChange(f func(bucket int)) { s.changed = f }

// LeaseOf returns the lease that a piece's item stands for.
func LeaseOf(item scheduler.Item) protocol.SegmentLease {
	return protocol.SegmentLease{Owner: item.Owner, Copies: item.Copies, Until: Unix(item.Until), Stays: item.Stays}
}

// itemOf reverses LeaseOf. As with whole content, only pins have all their copies restored.
func itemOf(piece protocol.CID, kind scheduler.ItemKind, l protocol.SegmentLease) scheduler.Item {
	item := scheduler.Item{Root: piece, Kind: kind, Owner: l.Owner, Copies: l.Copies, Primary: l.Pinned(), Ranked: !l.Stays, Stays: l.Stays}
	if !l.Pinned() {
		item.Until = time.Unix(l.Until, 0)
	}
	return item
}

func itemsOf(segments, inner []protocol.CID, l protocol.SegmentLease) (items []scheduler.Item) {
	for _, c := range segments {
		items = append(items, itemOf(c, scheduler.ItemDAG, l))
	}
	for _, c := range inner {
		items = append(items, itemOf(c, scheduler.ItemBlock, l))
	}
	return items
}

func bucketPrefix(bucket int) string { return SegmentLeasePrefix + strconv.Itoa(bucket) + "/" }

func leaseName(item scheduler.Item) string {
	return fmt.Sprintf("%s%s/%s/%d", bucketPrefix(scheduler.SegmentBucket(item.Root)), item.Root, item.Owner, item.Copies)
}

func storedLease(item scheduler.Item) storage.Lease {
	l := storage.Lease{Name: leaseName(item), Roots: []protocol.CID{item.Root}, Until: cmp.Or(item.Until, forever)}
	if item.Stays {
		l.Name += staysSuffix
	}
	if item.Kind == scheduler.ItemBlock {
		l.Roots, l.Alone = nil, l.Roots
	}
	return l
}

func parseLease(l storage.Lease) (scheduler.Item, error) {
	name, stays := strings.CutSuffix(l.Name, staysSuffix)
	fields, pieces := strings.Split(name, "/"), slices.Concat(l.Roots, l.Alone)
	if len(fields) != 5 || len(pieces) != 1 {
		return scheduler.Item{}, fmt.Errorf("the lease %q is malformed", l.Name)
	}
	owner, badOwner := protocol.ParseCID(fields[3])
	copies, badCopies := strconv.Atoi(fields[4])
	lease, kind := protocol.SegmentLease{Owner: owner, Copies: copies, Stays: stays}, scheduler.ItemDAG
	if !Permanent(l) {
		lease.Until = l.Until.Unix()
	}
	if len(l.Alone) > 0 {
		kind = scheduler.ItemBlock
	}
	return itemOf(pieces[0], kind, lease), errors.Join(badOwner, badCopies)
}

// each calls fn for the unexpired leases whose names have a prefix. Those of a piece are adjacent.
func (s *Segments) each(prefix string, fn func(scheduler.Item)) error {
	now, previous := s.now(), ""
	return s.store.LeasesUnder(prefix, func(l storage.Lease) error {
		if strings.TrimSuffix(l.Name, staysSuffix) == previous {
			return nil
		}
		previous = l.Name
		item, err := parseLease(l)
		if err == nil && l.Until.After(now) {
			fn(item)
		}
		return err
	})
}

// Each calls fn for each lease.
func (s *Segments) Each(fn func(scheduler.Item)) error { return s.each(SegmentLeasePrefix, fn) }

// Bucket returns the leases of a bucket.
func (s *Segments) Bucket(bucket int) (items []scheduler.Item, err error) {
	err = s.each(bucketPrefix(bucket), func(item scheduler.Item) { items = append(items, item) })
	return items, err
}

// has reports whether this node has a lease, and is not about to drop it.
func (s *Segments) has(item scheduler.Item) (found bool, err error) {
	name := leaseName(item)
	s.mu.Lock()
	defer s.mu.Unlock()
	err = s.each(name, func(other scheduler.Item) { found = found || other.Copies == item.Copies })
	return found && !s.dropping[name], err
}

// add leases segments and inner blocks.
func (s *Segments) add(segments, inner []protocol.CID, leases []protocol.SegmentLease) error {
	var items []scheduler.Item
	for _, l := range leases {
		l.Until = min(l.Until, s.now().Add(protocol.MaxLife).Unix())
		items = append(items, itemsOf(segments, inner, l)...)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, item := range items {
		if s.dropping[leaseName(item)] {
			return errDropping
		}
		if s.renewed != nil {
			s.renewed[item.Root] = true
		}
	}
	return s.replace(nil, items)
}

// replace stores some leases, and then removes others. The caller holds mu.
func (s *Segments) replace(removed, added []scheduler.Item) error {
	leases := make([]storage.Lease, len(added))
	for i, item := range added {
		leases[i] = storedLease(item)
	}
	err := s.store.LeaseAll(leases)
	for i := 0; i < len(removed) && err == nil; i++ {
		err = s.unlease(removed[i])
	}
	for _, item := range slices.Concat(removed, added) {
		s.changed(scheduler.SegmentBucket(item.Root))
	}
	return err
}

// unlease removes a lease under both of its names. Only a pinned one can have the second.
func (s *Segments) unlease(item scheduler.Item) error {
	name := leaseName(item)
	if err := s.store.Unlease(name); err != nil || !item.Primary {
		return err
	}
	return s.store.Unlease(name + staysSuffix)
}

// Renew moves the end of an owner's leases, except pinned ones. The zero time ends them now.
func (s *Segments) Renew(owner protocol.CID, until time.Time) error {
	var items []scheduler.Item
	err := s.Each(func(item scheduler.Item) {
		if item.Owner == owner && !item.Primary {
			item.Until = until
			items = append(items, item)
		}
	})
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if until.IsZero() {
		return s.replace(items, nil)
	}
	return s.replace(nil, items)
}

// Drop removes the leases that confirm returns, which must be among items. While it runs, this node denies
// having any of items. Two nodes therefore never drop their copies on each other's word, even if they
// disagree about the rank order.
func (s *Segments) Drop(items []scheduler.Item, confirm func() []scheduler.Item) error {
	s.mu.Lock()
	items = slices.DeleteFunc(slices.Clone(items), func(item scheduler.Item) bool { return s.dropping[leaseName(item)] })
	for _, item := range items {
		s.dropping[leaseName(item)] = true
	}
	s.mu.Unlock()

	confirmed := slices.DeleteFunc(confirm(), func(item scheduler.Item) bool { return !slices.Contains(items, item) })

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, item := range items {
		delete(s.dropping, leaseName(item))
	}
	return s.replace(confirmed, nil)
}

// Review brings the pinned leases in line with the pins. It passes their owners to wanted, which returns the
// copies that they need now: 0 for none, and no entry if that is in doubt.
//
// A writer has a lease of its own on each piece until it has written the pin. The review leaves alone the
// pieces that have such a lease before wanted is called, or get any lease afterward. It thus never acts on
// the pins as they were before a write.
func (s *Segments) Review(ctx context.Context, wanted func(owners []protocol.CID) map[protocol.CID]int) error {
	release, err := s.reviewing.Take(ctx)
	if err != nil {
		return err
	}
	defer release()
	s.mu.Lock()
	s.renewed = map[protocol.CID]bool{}
	s.mu.Unlock()

	owners, busy := map[protocol.CID]bool{}, map[protocol.CID]bool{}
	err = s.Each(func(item scheduler.Item) {
		if item.Primary {
			owners[item.Owner] = true
		} else if !ForJob(item) {
			busy[item.Root] = true
		}
	})
	var stale []scheduler.Item
	var copies map[protocol.CID]int
	if err == nil && len(owners) > 0 {
		copies = wanted(slices.Collect(maps.Keys(owners)))
		err = s.Each(func(item scheduler.Item) {
			n, sure := copies[item.Owner]
			outdated := item.Primary && sure && n != item.Copies
			if outdated && !busy[item.Root] {
				stale = append(stale, item)
			}
		})
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	defer func() { s.renewed = nil }()
	for i := 0; i < len(stale) && err == nil; i++ {
		switch item := stale[i]; {
		case s.renewed[item.Root]:
		case copies[item.Owner] == 0:
			err = s.replace(stale[i:i+1], nil)
		default:
			item.Copies = copies[item.Owner]
			err = s.replace(stale[i:i+1], []scheduler.Item{item})
		}
	}
	return err
}
