package content

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/data/pins"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/data/trash"
	"github.com/meshnode/meshnode/protocol"
)

func publicPin(p pins.Pin) api.Pin {
	return api.Pin{CID: p.CID, Path: p.Path, Copies: p.Copies, Spread: p.Spread, By: p.By, At: p.At, Until: p.Until}
}

// Pin replicates and pins a DAG that is in the mesh. It fails with api.ErrNotFound and api.ErrInput.
func (s *Service) Pin(ctx context.Context, root protocol.CID, o api.PinOptions) (_ api.Pin, err error) {
	if err := replica.CheckCID(root); err != nil {
		return api.Pin{}, err
	}
	pin, err := s.newPin(o)
	if err != nil {
		return api.Pin{}, err
	}
	u := s.NewUpload(pin.Copies, o.Spread)
	defer func() { u.Close(err) }()
	u.Adopt(ctx, root)
	if _, err := u.Place(ctx, root); err != nil {
		return api.Pin{}, err
	}
	pin.CID = root
	pin.Spread = u.Spread()
	return s.writePin(ctx, pin)
}

// newPin validates a user's options, and returns the pin without its content.
func (s *Service) newPin(o api.PinOptions) (p pins.Pin, err error) {
	if p.Until, err = s.pinEnd(o.Keep); err != nil {
		return p, err
	}
	p.Copies, err = pins.Copies(o.Copies)
	return p, err
}

// pinEnd returns the expiry of a pin that lasts for keep, or the zero time if keep is 0.
func (s *Service) pinEnd(keep time.Duration) (time.Time, error) {
	switch {
	case keep < 0:
		return time.Time{}, fmt.Errorf("%w: the time to keep content must not be negative, but is %v", api.ErrInput, keep)
	case keep == 0:
		return time.Time{}, nil
	}
	return s.cluster.Clock.Now().Add(keep).Truncate(time.Second).Add(time.Second), nil
}

// writePin writes a user's pin. It never expires earlier than the pin that it replaces.
func (s *Service) writePin(ctx context.Context, p pins.Pin) (api.Pin, error) {
	e, err := s.entries.Change(ctx, p.Name(), func(current *protocol.Entry) (*protocol.Entry, error) {
		next := p
		if old, pinned := pins.Decode(current); pinned && expiresBefore(p, old) {
			next.Until = old.Until
		}
		return &protocol.Entry{Value: next.Encode()}, nil
	})
	if err != nil {
		return api.Pin{}, fmt.Errorf("pinning %s: %w", p.CID, err)
	}
	s.pending.Pinned(p)
	stored, ok := pins.Decode(e)
	if !ok { // another node removed the pin right after this one wrote it
		stored = p
	}
	return publicPin(stored), nil
}

// expiresBefore reports whether a ends before b. A pin without an end lasts forever.
func expiresBefore(a, b pins.Pin) bool {
	if a.Until.IsZero() {
		return false
	}
	return b.Until.IsZero() || a.Until.Before(b.Until)
}

// Unpin removes a user's pin. It fails with api.ErrNotPinned.
func (s *Service) Unpin(ctx context.Context, root protocol.CID) error {
	if err := replica.CheckCID(root); err != nil {
		return err
	}
	legacy, err := s.withLegacy(nil, root)
	if err != nil {
		return err
	}
	// Other nodes may have the same legacy content. The tombstone tells them to release it.
	if err := s.removePin(ctx, pins.Pin{CID: root}, len(legacy) > 0); err != nil {
		return err
	}
	return errors.Join(s.store.Unlease(legacyFilePrefix+root.String()), s.store.Unlease(legacyResultPrefix+root.String()))
}

// removePin deletes a pin. With always, it writes a tombstone even if no pin is visible.
func (s *Service) removePin(ctx context.Context, p pins.Pin, always bool) error {
	_, err := s.entries.Change(ctx, p.Name(), func(current *protocol.Entry) (*protocol.Entry, error) {
		if !always && (current == nil || current.Deleted) {
			return nil, fmt.Errorf("%w: %s", api.ErrNotPinned, p.CID)
		}
		return &protocol.Entry{Deleted: true}, nil
	})
	s.pending.Unpinned(p)
	return err
}

// Pins returns the pins of a DAG, or all pins for the zero CID, sorted by CID. It includes this
// node's legacy content, and fails with api.ErrUnreachable.
func (s *Service) Pins(ctx context.Context, root protocol.CID) ([]api.Pin, error) {
	prefix := ""
	if root.Defined() {
		if err := replica.CheckCID(root); err != nil {
			return nil, err
		}
		prefix = root.String() + "/"
	}
	all, err := s.entries.List(ctx, protocol.SpacePins, prefix)
	if err != nil {
		return nil, fmt.Errorf("listing pins: %w", err)
	}
	var out []api.Pin
	now := s.cluster.Clock.Now()
	for _, key := range slices.Sorted(maps.Keys(all)) {
		p, ok := pins.Decode(all[key])
		repeated := len(out) > 0 && out[len(out)-1].CID == p.CID && out[len(out)-1].Path == p.Path // by another version
		if ok && !p.Expired(now) && !repeated {
			out = append(out, publicPin(p))
		}
	}
	return s.withLegacy(out, root)
}

// Spread sums up the segments of all spread content in the region. Copies and CopiesWanted are those of
// the content with the fewest copies.
func (s *Service) Spread(ctx context.Context) (api.Segments, error) {
	const parallel = 4
	all, err := s.Pins(ctx, "")
	if err != nil {
		return api.Segments{}, err
	}
	all = slices.DeleteFunc(all, func(p api.Pin) bool { return !p.Spread })
	all = slices.CompactFunc(all, func(a, b api.Pin) bool { return a.CID == b.CID })
	found, err := fanout.Map(ctx, parallel, all, func(ctx context.Context, p api.Pin) (*api.Segments, error) {
		return s.replicas.FindSegments(ctx, p.CID, p.Copies)
	})
	if err != nil {
		return api.Segments{}, err
	}
	sum := api.Segments{Holders: map[peer.ID]int{}}
	for i, one := range found {
		if i == 0 || one.Copies < sum.Copies {
			sum.Copies, sum.CopiesWanted = one.Copies, one.CopiesWanted
		}
		sum.Count, sum.Missing = sum.Count+one.Count, sum.Missing+one.Missing
		for id, n := range one.Holders {
			sum.Holders[id] += n
		}
	}
	return sum, nil
}

// ExpirePins deletes the expired pins that this node stores.
func (s *Service) ExpirePins(ctx context.Context) error {
	var expired []protocol.EntryName
	now := s.cluster.Clock.Now()
	err := s.store.Entries().List(protocol.SpacePins, "", "", func(_ protocol.Signed, e *protocol.Entry) (bool, error) {
		if p, ok := pins.Decode(e); ok && p.Expired(now) {
			expired = append(expired, e.EntryName)
		}
		return true, ctx.Err()
	})
	for _, name := range expired {
		_, failed := s.entries.Change(ctx, name, func(current *protocol.Entry) (*protocol.Entry, error) {
			p, ok := pins.Decode(current)
			removed := current == nil || current.Deleted
			renewed := ok && !p.Expired(now)
			if removed || renewed { // since it was listed
				return nil, api.ErrNotPinned
			}
			return &protocol.Entry{Deleted: true}, nil
		})
		if !errors.Is(failed, api.ErrNotPinned) {
			err = errors.Join(err, failed)
		}
	}
	return err
}

// PinDeleted ends the lease of content whose pin was deleted, so that the space is freed soon.
func (s *Service) PinDeleted(name protocol.EntryName) {
	text, _, _ := strings.Cut(name.Key, "/")
	root, err := protocol.ParseCID(text)
	if err != nil { // a directory or a link in the trash
		return
	}
	if err := s.replicas.Leases.EndPin(root); err != nil {
		s.log.Warn("failed to end the lease of unpinned content", "cid", text, "error", err)
	}
}

// HandedOver leases local content whose pin moves to other nodes, so that it lasts until they have
// confirmed their copies.
func (s *Service) HandedOver(e *protocol.Entry) {
	if e.Space != protocol.SpacePins {
		return
	}
	pin, ok := pins.Decode(e)
	if item, inTrash := trash.Decode(e, s.cluster.Clock.Now()); inTrash {
		pin, ok = pins.Pin{CID: item.Info.CID, Spread: item.Info.Spread}, item.Info.CID.Defined()
	}
	if !ok || pin.Spread {
		return
	}
	if _, absent := s.store.Size(s.group.Context(), pin.CID); absent != nil {
		return
	}
	if err := s.replicas.Leases.TakeForPin(pin.CID); err != nil {
		s.log.Warn("failed to lease content whose pin was handed over", "cid", pin.CID, "error", err)
	}
}
