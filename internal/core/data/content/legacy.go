package content

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/pins"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Releases with store format 1 had no pins and no garbage collection: they kept everything. All
// content in such a store is therefore kept indefinitely, first by local leases that never end.
// Content that a user may have added is then given ordinary pins. Intermediate results stay where
// they are, or an updated mesh would replicate everything that its jobs ever produced. They might
// still be identical to a file that a user added, so they too are kept until they are unpinned.

// Prefixes of the names of those leases.
const (
	legacyFilePrefix   = "left/" // content that is still to be pinned
	legacyResultPrefix = "made/" // intermediate results
)

var never = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)

// IsLegacyLease reports whether a lease keeps content from a store of format 1.
func IsLegacyLease(name string) bool {
	return strings.HasPrefix(name, legacyFilePrefix) || strings.HasPrefix(name, legacyResultPrefix)
}

// ProtectLegacy leases the content of a store that had format 1. Nothing may be collected until it
// has succeeded once. Classify must add the intermediate results of jobs to its argument, and remove
// their inputs and final results. Calls must not overlap.
func (s *Service) ProtectLegacy(ctx context.Context, classify func(ctx context.Context, intermediate map[protocol.CID]bool)) error {
	if s.store.Named() {
		return nil
	}
	tops, err := s.store.Tops(ctx)
	if err == nil {
		classify(ctx, tops.Shuffled)
	}
	for _, c := range tops.All {
		prefix := legacyFilePrefix
		if tops.Shuffled[c] {
			prefix = legacyResultPrefix
		}
		if err == nil {
			err = s.store.Lease(prefix+c.String(), []protocol.CID{c}, nil, never)
		}
	}
	if err == nil {
		err = s.store.SetNamed()
	}
	if err != nil {
		return fmt.Errorf("protecting the content of an earlier release: %w", err)
	}
	s.log.Info("protected the content of an earlier release", "files", len(tops.All))
	return nil
}

// AdoptLegacy pins legacy files, and releases the legacy content that was unpinned on another node.
// It stops at the first error.
func (s *Service) AdoptLegacy(ctx context.Context) error {
	leases, err := s.legacyLeases()
	if err != nil {
		return err
	}
	for _, l := range leases {
		root, isFile := l.Roots[0], strings.HasPrefix(l.Name, legacyFilePrefix)
		pin, err := s.entries.Read(ctx, pins.Pin{CID: root}.Name())
		if err == nil && pin == nil && isFile {
			_, err = s.Pin(ctx, root, api.PinOptions{})
		}
		if err != nil {
			return fmt.Errorf("pinning %s, which an earlier release stored: %w", root, err)
		}
		if pin == nil && !isFile {
			continue
		}
		if err := s.store.Unlease(l.Name); err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) legacyLeases() (out []storage.Lease, err error) {
	err = s.store.Leases(func(l storage.Lease) error {
		if IsLegacyLease(l.Name) {
			out = append(out, l)
		}
		return nil
	})
	return out, err
}

// withLegacy adds this node's unpinned legacy content to a list of pins, and sorts it by CID. Unless
// root is the zero CID, it adds only that DAG.
func (s *Service) withLegacy(list []api.Pin, root protocol.CID) ([]api.Pin, error) {
	pinned := map[protocol.CID]bool{}
	for _, p := range list {
		pinned[p.CID] = pinned[p.CID] || p.Path == ""
	}
	leases, err := s.legacyLeases()
	if err != nil {
		return nil, fmt.Errorf("listing pins: %w", err)
	}
	for _, l := range leases {
		if c := l.Roots[0]; (c == root || !root.Defined()) && !pinned[c] {
			list = append(list, api.Pin{CID: c, Copies: 1, By: s.cluster.ID(), Left: true, Made: strings.HasPrefix(l.Name, legacyResultPrefix)})
		}
	}
	slices.SortStableFunc(list, func(a, b api.Pin) int { return strings.Compare(a.CID.String(), b.CID.String()) })
	return list, nil
}
