package meshfs

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/data/pins"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// pinGrace is how long a pin may precede its name.
const pinGrace = 10 * time.Minute

// pinRepair brings the pins of files in line with their names, which are separate entries. It is safe
// for concurrent use.
//
// When in doubt it keeps a pin: it releases one only if every storing member is online, and a survey
// of the name shows no version that needs it.
type pinRepair struct {
	tree *Tree
	cfg  *Config
}

// reconcile restores and releases the pins that this node is responsible for.
func (p *pinRepair) reconcile(ctx context.Context) error {
	if p.cfg.MayWrite() != nil {
		return nil
	}
	owned := p.owned()
	restored, err := p.restoreAll(ctx, func(ctx context.Context, fn func(string, protocol.FileState) error) error {
		return p.tree.scanLocal(ctx, func(key string, s protocol.FileState) error {
			if !owned(entryName(key).Bucket()) {
				return nil
			}
			return fn(key, s)
		})
	})
	if len(restored) > 0 {
		p.cfg.Logger.Info("restored the pins of files", "files", len(restored), "first", restored[0])
	}
	return errors.Join(err, p.release(ctx))
}

// owned returns a function that reports whether this node is the first replica of a bucket, which
// makes it responsible for the bucket's periodic repairs.
func (p *pinRepair) owned() func(bucket int) bool {
	first := scheduler.NewKeeping().Of(p.cfg.Storing(), 1)
	return func(bucket int) bool { return slices.Equal(first[bucket], []peer.ID{p.cfg.ID}) }
}

// restoreAll pins again the content of the scanned versions whose pin is missing. It returns their
// paths.
func (p *pinRepair) restoreAll(ctx context.Context, scan scanFunc) (restored []string, err error) {
	var mu sync.Mutex
	var batch []pins.Pin
	whole := len(p.cfg.Entries.Offline()) == 0
	flush := func() error {
		defer func() { batch = nil }()
		return fanout.Do(ctx, parallelNames, batch, func(ctx context.Context, pin pins.Pin) error {
			did, err := p.restore(ctx, pin, whole)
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
			if pin := pinOf(key, v); v.Root.Defined() && pin.Copies <= protocol.MaxCopies && !p.pinnedLocally(pin) {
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

func (p *pinRepair) pinnedLocally(pin pins.Pin) bool {
	records, _ := p.cfg.Store.Entries().Records(pin.Name()) // on an error, the replicas are asked
	_, live := pins.Decode(records.Entry())
	return live
}

// restore writes a pin if it is missing and a version needs it. Unless the whole region is online,
// a pin that was never seen is assumed to be on a node that is not.
func (p *pinRepair) restore(ctx context.Context, pin pins.Pin, whole bool) (restored bool, err error) {
	stored, err := p.cfg.Entries.Read(ctx, pin.Name())
	if err != nil {
		return false, err
	}
	_, live := pins.Decode(stored)
	mayBeOffline := stored == nil && !whole
	if live || mayBeOffline {
		return false, nil
	}
	// A name is removed before its pin, so the name must be read after the pin.
	name, err := p.cfg.Entries.Survey(ctx, entryName(pin.Path))
	if err != nil || !needs(name.FileState(), pin) {
		return false, err
	}
	err = p.cfg.Content.PinFile(ctx, pin)
	return err == nil, err
}

// unneeded reports whether no version needs a pin. It is false while any storing member is offline,
// because that member may have the version, and while the pin's name may still be on its way.
func (p *pinRepair) unneeded(ctx context.Context, pin pins.Pin) (bool, error) {
	recent := pin.ID != 0 && pin.At.After(p.cfg.Clock().Add(-pinGrace))
	if pin.Path == "" || recent {
		return false, nil
	}
	if needs(p.tree.localState(pin.Path), pin) || len(p.cfg.Entries.Offline()) > 0 {
		return false, nil
	}
	name, err := p.cfg.Entries.Survey(ctx, entryName(pin.Path))
	return err == nil && !needs(name.FileState(), pin) && len(p.cfg.Entries.Offline()) == 0, err
}

// release removes the pins that a crash between two writes has left without a version. It leaves
// pins from store formats 2 and 3 to Check, because they may be the only trace of a lost edit.
func (p *pinRepair) release(ctx context.Context) (err error) {
	owned := p.owned()
	scanErr := pins.Each(ctx, p.cfg.Store.Entries(), p.cfg.Clock(), func(pin pins.Pin) {
		if err != nil || pin.ID == 0 || !owned(pins.Bucket(pin.CID)) {
			return
		}
		var stale bool
		if stale, err = p.unneeded(ctx, pin); stale {
			p.tree.unpin(ctx, pin)
		}
	})
	if err != nil {
		return err
	}
	return scanErr
}
