package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage/internal/dag"
)

// maxLeaseName limits the name of a lease, in bytes.
const maxLeaseName = 256

// cidBytes is the length of every CID: its prefix and its hash.
const cidBytes = 4 + 32

// Lease protects blocks from collection until a deadline.
type Lease struct {
	Name  string
	Roots []protocol.CID // DAGs, protected as far as they are stored
	Alone []protocol.CID // single blocks, without their descendants
	Until time.Time
}

// Lease protects the DAGs under roots and the single blocks in alone from collection until the
// given time. It replaces any lease with the same name. If that lease lists the same roots and
// blocks in the same order, the later of the two deadlines applies. Otherwise only the new roots,
// blocks and deadline apply, even if the deadline is earlier.
//
// Once Lease has returned, a running collection honors it and a crash of the process cannot lose
// it. A power failure within a second can, unless SyncMeta was called. Lease returns ErrFull if
// there is no space.
func (s *Store) Lease(name string, roots, alone []protocol.CID, until time.Time) error {
	return s.LeaseAll([]Lease{{Name: name, Roots: roots, Alone: alone, Until: until}})
}

// LeaseAll is like Lease for many leases with distinct names, at little more than the cost of one.
// It stores all of them or none.
func (s *Store) LeaseAll(leases []Lease) error {
	if len(leases) == 0 {
		return nil
	}
	for _, l := range leases {
		if err := l.check(); err != nil {
			return err
		}
	}
	release, err := s.use()
	if err != nil {
		return err
	}
	defer release()
	if err = s.checkSpace(metaReserve); err == nil {
		err = wrapFull(s.putLeases(leases))
	}
	if err != nil {
		return fmt.Errorf("storing the lease %q: %w", leases[0].Name, err)
	}
	var roots []protocol.CID
	for _, l := range leases {
		roots = append(roots, l.Roots...)
		for _, c := range l.Alone {
			s.usage.touch(c)
		}
	}
	s.Guard(roots)() // a running collection has already read the leases
	return nil
}

func (l Lease) check() error {
	switch n := len(l.Roots) + len(l.Alone); {
	case l.Name == "" || len(l.Name) > maxLeaseName:
		return fmt.Errorf("the lease %.40q: its name has %d bytes, but must have 1 to %d", l.Name, len(l.Name), maxLeaseName)
	case n > protocol.MaxRoots:
		return fmt.Errorf("the lease %q: %w: %d roots and blocks, at most %d", l.Name, protocol.ErrTooLarge, n, protocol.MaxRoots)
	}
	for _, c := range append(l.Roots[:len(l.Roots):len(l.Roots)], l.Alone...) {
		if !c.Defined() {
			return fmt.Errorf("the lease %q: a root or block has an empty CID", l.Name)
		}
	}
	return nil
}

// putLeases writes leases, replacing those with the same names.
func (s *Store) putLeases(leases []Lease) error {
	s.leasing.Lock()
	defer s.leasing.Unlock()
	batch := s.meta.NewBatch()
	defer batch.Close()
	for _, l := range leases {
		key, value := spaceKey(leaseSpace, l.Name), l.encode()
		old, err := s.meta.read(key)
		switch {
		case errors.Is(err, ErrNotFound):
		case err != nil:
			return err
		case len(old) == len(value) && bytes.Equal(old[8:], value[8:]) && bytes.Compare(old[:8], value[:8]) >= 0:
			continue // same content, and the stored deadline is not earlier
		}
		if err := batch.Set(key, value, nil); err != nil {
			return err
		}
	}
	if batch.Empty() {
		return nil
	}
	defer s.flush.touch()
	return batch.Commit(pebble.Sync)
}

// Unlease removes a lease. An unknown name is not an error. A running collection may still
// honor the lease.
func (s *Store) Unlease(name string) error {
	release, err := s.use()
	if err != nil {
		return err
	}
	defer release()
	s.leasing.Lock()
	defer s.leasing.Unlock()
	if err := s.meta.Delete(spaceKey(leaseSpace, name), pebble.Sync); err != nil {
		return fmt.Errorf("ending the lease %q: %w", name, wrapFull(err))
	}
	s.flush.touch()
	return nil
}

// UnleasePrefix is like Unlease for all leases whose names start with prefix.
func (s *Store) UnleasePrefix(prefix string) error {
	release, err := s.use()
	if err != nil {
		return err
	}
	defer release()
	s.leasing.Lock()
	defer s.leasing.Unlock()
	first := spaceKey(leaseSpace, prefix)
	if err := s.meta.DeleteRange(first, prefixEnd(first), pebble.Sync); err != nil {
		return fmt.Errorf("ending the leases under %q: %w", prefix, wrapFull(err))
	}
	s.flush.touch()
	return nil
}

// Leases calls fn for each lease in a snapshot, in order of name. Expired leases are included until
// a collection removes them. An error from fn stops the listing and is returned.
func (s *Store) Leases(fn func(Lease) error) error {
	release, err := s.use()
	if err != nil {
		return err
	}
	defer release()
	lower := []byte{leaseSpace}
	it, err := s.meta.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: prefixEnd(lower)})
	if err != nil {
		return fmt.Errorf("listing the leases: %w", err)
	}
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.ValueAndErr()
		if err != nil {
			return fmt.Errorf("listing the leases: %w", err)
		}
		l, err := decodeLease(string(it.Key()[1:]), value)
		if err != nil {
			return err
		}
		if err := fn(l); err != nil {
			return err
		}
	}
	if err := it.Error(); err != nil {
		return fmt.Errorf("listing the leases: %w", err)
	}
	return nil
}

// leased returns what the unexpired leases protect, except for those whose names have one of the
// ignored prefixes. If remove is set, it deletes the expired ones.
func (s *Store) leased(now time.Time, remove bool, ignored ...string) (k Kept, err error) {
	s.leasing.Lock()
	defer s.leasing.Unlock()
	err = s.Leases(func(l Lease) error {
		if slices.ContainsFunc(ignored, func(prefix string) bool { return strings.HasPrefix(l.Name, prefix) }) {
			return nil
		}
		if l.Until.After(now) {
			k.Roots, k.Alone = append(k.Roots, l.Roots...), append(k.Alone, l.Alone...)
			return nil
		}
		if !remove {
			return nil
		}
		return s.meta.Delete(spaceKey(leaseSpace, l.Name), pebble.Sync)
	})
	return k, err
}

// encode returns the deadline, the number of roots and the CIDs. The deadline is in milliseconds,
// so that any time fits.
func (l Lease) encode() []byte {
	b := make([]byte, 0, 12+cidBytes*(len(l.Roots)+len(l.Alone)))
	until := l.Until.Add(time.Millisecond - 1).UnixMilli() // round up
	b = binary.BigEndian.AppendUint64(b, uint64(max(until, 0)))
	b = binary.BigEndian.AppendUint32(b, uint32(len(l.Roots)))
	for _, c := range l.Roots {
		b = append(b, c...)
	}
	for _, c := range l.Alone {
		b = append(b, c...)
	}
	return b
}

func decodeLease(name string, b []byte) (Lease, error) {
	damaged := fmt.Errorf("the lease %q is damaged: remove it and create it again", name)
	if len(b) < 12 || (len(b)-12)%cidBytes != 0 {
		return Lease{}, damaged
	}
	l := Lease{Name: name, Until: time.UnixMilli(int64(binary.BigEndian.Uint64(b)))}
	roots := int(binary.BigEndian.Uint32(b[8:]))
	for b = b[12:]; len(b) > 0; b = b[cidBytes:] {
		c, err := dag.CastCID(b[:cidBytes])
		if err != nil {
			return Lease{}, damaged
		}
		if len(l.Roots) < roots {
			l.Roots = append(l.Roots, c)
		} else {
			l.Alone = append(l.Alone, c)
		}
	}
	return l, nil
}
