package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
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
	unlock := func() {}
	err := s.update("storing the lease "+strconv.Quote(leases[0].Name), func(batch writeBatch) error {
		if err := s.checkSpace(metaReserve); err != nil { // it may write, so it runs before the lock is taken
			return err
		}
		s.leasing.Lock()
		unlock = s.leasing.Unlock // once the batch is committed
		return putLeases(s.meta, batch, leases)
	})
	unlock()
	if err != nil {
		return err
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
	case slices.Contains(l.Roots, "") || slices.Contains(l.Alone, ""):
		return fmt.Errorf("the lease %q: a root or block has an empty CID", l.Name)
	}
	return nil
}

// putLeases adds leases to a batch. They replace those with the same names.
func putLeases(db *database, batch writeBatch, leases []Lease) error {
	for _, l := range leases {
		key, value := spaceKey(leaseSpace, l.Name), l.encode()
		old, err := db.read(key)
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
	return nil
}

// Unlease removes a lease. An unknown name is not an error. A running collection may still
// honor the lease.
func (s *Store) Unlease(name string) error {
	s.leasing.Lock()
	defer s.leasing.Unlock()
	return s.update("ending the lease "+strconv.Quote(name), func(batch writeBatch) error {
		return batch.Delete(spaceKey(leaseSpace, name), nil)
	})
}

// UnleasePrefix is like Unlease for all leases whose names start with prefix.
func (s *Store) UnleasePrefix(prefix string) error {
	first := spaceKey(leaseSpace, prefix)
	s.leasing.Lock()
	defer s.leasing.Unlock()
	return s.update("ending the leases under "+strconv.Quote(prefix), func(batch writeBatch) error {
		return batch.DeleteRange(first, prefixEnd(first), nil)
	})
}

// Leases calls fn for each lease in a snapshot, in order of name. Expired leases are included until
// a collection removes them. An error from fn stops the listing and is returned.
func (s *Store) Leases(fn func(Lease) error) error { return s.LeasesUnder("", fn) }

// LeasesUnder is like Leases for those whose names start with prefix.
func (s *Store) LeasesUnder(prefix string, fn func(Lease) error) error {
	release, err := s.use()
	if err != nil {
		return err
	}
	defer release()
	return s.meta.scan(spaceKey(leaseSpace, prefix), nil, func(key, value []byte) (bool, error) {
		l, err := decodeLease(string(key[1:]), value)
		if err != nil {
			return false, err
		}
		return true, fn(l)
	})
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
			k.Roots = append(k.Roots, l.Roots...)
			k.Alone = append(k.Alone, l.Alone...)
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
	for _, c := range slices.Concat(l.Roots, l.Alone) {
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
