package repair

import (
	"context"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/core/data/pins"
	"github.com/meshnode/meshnode/internal/core/data/trash"
	"github.com/meshnode/meshnode/protocol"
)

// pinState summarizes the pins of a root.
type pinState struct {
	copies int       // the whole copies that the pins in effect ask for
	spread int       // the same for those that are spread
	ended  time.Time // when a pin was last deleted or expired
	began  time.Time // when the earliest pin in effect was written
	// trash is the latest item of the trash with this content, or nil. It does not count above.
	trash *trash.Item
}

func (s pinState) isPinned() bool { return s.copies+s.spread > 0 }

// withTrash returns s with its item of the trash as one more pin, if that was removed after a time.
func (s pinState) withTrash(after time.Time) pinState {
	switch {
	case s.trash == nil || !s.trash.Removed.After(after):
	case s.trash.Info.Spread:
		s.spread = max(s.spread, s.trash.Info.Copies, 1)
	default:
		s.copies = max(s.copies, s.trash.Info.Copies, 1)
	}
	return s
}

// pinStates holds the state of each root that has any entry.
type pinStates map[protocol.CID]pinState

// add takes an entry of protocol.SpacePins into account.
func (states pinStates) add(e *protocol.Entry, now time.Time) {
	text, _, _ := strings.Cut(e.Key, "/")
	root, err := protocol.ParseCID(text)
	if err != nil {
		return
	}
	state := states[root]
	item, inTrash := trash.Decode(e, now)
	if inTrash && (state.trash == nil || state.trash.Removed.Before(item.Removed)) {
		state.trash = new(item)
	}

	p, ok := pins.Decode(e)
	if !ok {
		p.Until = time.UnixMicro(e.Stamp.At)
	}
	live := ok && !p.Expired(now)
	if live && (state.began.IsZero() || p.At.Before(state.began)) {
		state.began = p.At
	}
	switch {
	case live && p.Spread:
		state.spread = max(state.spread, p.Copies)
	case live:
		state.copies = max(state.copies, p.Copies)
	case p.Until.After(state.ended):
		state.ended = p.Until
	}
	states[root] = state
}

// storedPins returns the state of the pins that this node stores.
func storedPins(ctx context.Context, cfg Config) (pinStates, error) {
	states, now := pinStates{}, cfg.Cluster.Clock.Now()
	return states, cfg.Store.Entries().List(protocol.SpacePins, "", "", func(_ protocol.Signed, e *protocol.Entry) (bool, error) {
		if !e.Deleted {
			states.add(e, now)
		}
		return true, ctx.Err()
	})
}

// remotePins returns the state of the roots' pins in the region.
func remotePins(ctx context.Context, cfg Config, roots []protocol.CID) (pinStates, error) {
	prefixes := []string{""}
	if len(roots) <= maxPinLookups {
		prefixes = nil
		for _, root := range roots {
			prefixes = append(prefixes, root.String()+"/")
		}
	}
	states, now := pinStates{}, cfg.Cluster.Clock.Now()
	for _, prefix := range prefixes {
		all, err := cfg.Entries.List(ctx, protocol.SpacePins, prefix)
		if err != nil {
			return nil, err
		}
		for _, e := range all {
			states.add(e, now)
		}
	}
	return states, nil
}
