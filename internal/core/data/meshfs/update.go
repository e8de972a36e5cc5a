package meshfs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/meshfs/namespace"
	"github.com/meshnode/meshnode/internal/core/data/pins"
	"github.com/meshnode/meshnode/protocol"
)

// errUnchanged makes an update succeed without writing.
var errUnchanged = errors.New("nothing to change")

// decision computes the next state of a path. It may be called more than once.
type decision func(protocol.FileState, namespace.Author) (protocol.FileState, error)

// update applies a decision to the state of a path, then unpins the versions that are gone.
func (t *Tree) update(ctx context.Context, key string, decide decision) error {
	return t.updateThen(ctx, key, decide, func(protocol.FileState) {})
}

// updateThen is like update. If it has written a state, it passes that to written before it unpins anything.
func (t *Tree) updateThen(ctx context.Context, key string, decide decision, written func(protocol.FileState)) error {
	var seen []protocol.FileVersion
	result, err := t.cfg.Entries.Change(ctx, entryName(key), func(current *protocol.Entry) (*protocol.Entry, error) {
		t.clock.observe(current)
		state := current.FileState()
		last, _ := t.chains.Get(key)
		next, err := decide(state, namespace.Author{ID: t.cfg.ID, Now: t.cfg.Clock(), Last: last, Fresh: rand.Uint64()})
		if err != nil {
			return nil, err
		}
		if len(next.Versions) > 0 && !state.Covers(next.Versions[0].Dot) {
			t.chains.Add(key, next.Versions[0].Dot) // even if this attempt fails, it may take effect
		}
		seen = append(seen, state.Versions...)
		next.Changed = t.clock.now().UnixMicro()
		return &protocol.Entry{File: &next, Deleted: len(next.Versions) == 0}, nil
	})
	switch {
	case errors.Is(err, protocol.ErrTooLarge):
		return fmt.Errorf("%w: the file has too many conflict files; remove some of them", api.ErrInput)
	case err != nil:
		return ignore(err, errUnchanged)
	}
	written(result.FileState())
	t.unpinGone(ctx, key, seen, result.FileState())
	return nil
}

// unpinGone removes the pins of those versions that state has superseded.
func (t *Tree) unpinGone(ctx context.Context, key string, versions []protocol.FileVersion, state protocol.FileState) {
	var done []pins.Pin
	for _, v := range versions {
		if !v.Root.Defined() {
			continue // it has no pin
		}
		pin := pinOf(key, v)
		superseded := state.Covers(v.Dot) && !needs(state, pin)
		if superseded && !slices.Contains(done, pin) {
			t.unpin(ctx, pin)
			done = append(done, pin)
		}
	}
}

// unpin removes a pin. A failure only wastes space until pinRepair finds the pin.
func (t *Tree) unpin(ctx context.Context, pin pins.Pin) {
	if err := t.cfg.Content.UnpinFile(ctx, pin); err != nil {
		t.cfg.Logger.Info("failed to unpin the old content of a file", "path", pin.Path, "cid", pin.CID, "error", err)
	}
}

func pinOf(key string, v protocol.FileVersion) pins.Pin {
	return pins.Pin{CID: v.Root, Path: key, ID: v.Pin, Copies: max(1, v.Copies), Spread: v.Spread}
}

// needs reports whether a version in state depends on pin.
func needs(state protocol.FileState, pin pins.Pin) bool {
	return slices.ContainsFunc(state.Versions, func(v protocol.FileVersion) bool { return v.Root == pin.CID && v.Pin == pin.ID })
}

// SetAttributes changes the mode and the modification time of a path. A nil argument leaves that
// attribute unchanged.
func (t *Tree) SetAttributes(ctx context.Context, name string, mode *fs.FileMode, modTime *time.Time) error {
	clean, err := namespace.Clean(name)
	if err != nil || clean == "/" {
		return err
	}
	if modTime != nil {
		if err := checkTime(*modTime); err != nil {
			return err
		}
	}
	conflict, err := t.conflictAt(ctx, clean)
	if err != nil {
		return pathError("set", clean, err)
	}
	key := clean
	if conflict != nil {
		key = conflict.Key
	}
	return pathError("set", clean, t.update(ctx, key, func(s protocol.FileState, a namespace.Author) (protocol.FileState, error) {
		target, _ := namespace.View(key, s)
		if conflict != nil {
			found, err := namespace.Find(s, *conflict)
			if err != nil {
				return s, err
			}
			target = &found
		}
		if target == nil {
			return s, fs.ErrNotExist
		}
		return namespace.SetAttributes(s, *target, mode, modTime, a.Now), nil
	}))
}

func checkTime(t time.Time) error {
	if !namespace.ValidTime(t) {
		return fmt.Errorf("%w: a modification time must be between the years 0 and 9998", api.ErrInput)
	}
	return nil
}

// touch sets the time of a directory whose entries have just changed. Like checkDir, it fails if the
// path is not a directory.
func (t *Tree) touch(ctx context.Context, dir string) error {
	changed := time.Now()
	return t.update(ctx, dir, func(s protocol.FileState, a namespace.Author) (protocol.FileState, error) {
		current, _ := namespace.View(dir, s)
		now := time.Now()
		switch {
		case current == nil && dir == "/":
			return namespace.Revive(dir, s, a), nil
		case current == nil:
			return s, fs.ErrNotExist
		case current.Info.Kind != api.KindFolder:
			return s, api.ErrNotFolder
		case current.Info.ModTime.After(changed) && !current.Info.ModTime.After(now):
			return s, errUnchanged // a concurrent touch already covers this change
		}
		return namespace.SetAttributes(s, *current, nil, &now, a.Now), nil
	})
}
