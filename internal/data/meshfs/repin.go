package meshfs

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/data/pins"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// pinGrace is how long a pin may precede its name.
const pinGrace = 10 * time.Minute

// owned returns a function that reports whether this node is the first replica of a bucket, which
// makes it responsible for the bucket's periodic repairs.
func (t *Tree) owned() func(bucket int) bool {
	first := scheduler.NewKeeping().Of(t.cfg.Storing(), 1)
	return func(bucket int) bool { return slices.Equal(first[bucket], []peer.ID{t.cfg.ID}) }
}

// restorePins pins again the content of the scanned versions whose pin is missing. It returns their
// paths.
func (t *Tree) restorePins(ctx context.Context, scan scanFunc) (restored []string, err error) {
	var mu sync.Mutex
	var batch []pins.Pin
	whole := len(t.cfg.Entries.Offline()) == 0
	flush := func() error {
		defer func() { batch = nil }()
		return fanout.Do(ctx, parallelNames, batch, func(ctx context.Context, pin pins.Pin) error {
			did, err := t.restorePin(ctx, pin, whole)
			if did {
				mu.Lock()
				defer mu.Unlock()
				restored = append(restored, pin.Path)
			}
			return err
		})
	}
	err = scan(ctx, func(key string, s protocol.FileState) error {
		for _, v := range s.Versions {
			if pin := pinOf(key, v); v.Root.Defined() && pin.Copies <= protocol.MaxCopies && !t.pinnedLocally(pin) {
				batch = append(batch, pin)
			}
		}
		if len(batch) < batchSize {
			return nil
		}
		return flush()
	})
	if err == nil {
		err = flush()
	}
	slices.Sort(restored)
	return slices.Compact(restored), err
}

func (t *Tree) pinnedLocally(pin pins.Pin) bool {
	records, _ := t.cfg.Store.Entries().Records(pin.Name()) // on an error, the replicas are asked
	_, live := pins.Decode(records.Entry())
	return live
}

// restorePin writes a pin if it is missing and a version needs it. Unless the whole region is online,
// a pin that was never seen is assumed to be on a node that is not.
func (t *Tree) restorePin(ctx context.Context, pin pins.Pin, whole bool) (restored bool, err error) {
	stored, err := t.cfg.Entries.Read(ctx, pin.Name())
	if err != nil {
		return false, err
	}
	_, live := pins.Decode(stored)
	mayBeOffline := stored == nil && !whole
	if live || mayBeOffline {
		return false, nil
	}
	// A name is removed before its pin, so the name must be read after the pin.
	name, err := t.cfg.Entries.Survey(ctx, entryName(pin.Path))
	if err != nil || !needs(name.FileState(), pin) {
		return false, err
	}
	err = t.cfg.Content.PinFile(ctx, pin)
	return err == nil, err
}

// unneeded reports whether no version needs a pin. It is false while any storing member is offline,
// because that member may have the version, and while the pin's name may still be on its way.
func (t *Tree) unneeded(ctx context.Context, pin pins.Pin) (bool, error) {
	recent := pin.ID != 0 && pin.At.After(t.cfg.Clock().Add(-pinGrace))
	if pin.Path == "" || recent {
		return false, nil
	}
	if needs(t.localState(pin.Path), pin) || len(t.cfg.Entries.Offline()) > 0 {
		return false, nil
	}
	name, err := t.cfg.Entries.Survey(ctx, entryName(pin.Path))
	return err == nil && !needs(name.FileState(), pin) && len(t.cfg.Entries.Offline()) == 0, err
}

// releasePins removes the pins that a crash between two writes has left without a version. It leaves
// pins from store formats 2 and 3 to Check, because they may be the only trace of a lost edit.
func (t *Tree) releasePins(ctx context.Context) (err error) {
	owned := t.owned()
	scanErr := pins.Each(ctx, t.cfg.Store.Entries(), t.cfg.Clock(), func(pin pins.Pin) {
		if err != nil || pin.ID == 0 || !owned(pins.Bucket(pin.CID)) {
			return
		}
		var stale bool
		if stale, err = t.unneeded(ctx, pin); stale {
			t.unpin(ctx, pin)
		}
	})
	if err != nil {
		return err
	}
	return scanErr
}
