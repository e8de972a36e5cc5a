package node

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// A DAG is kept as long as something holds on to it: a pin of a user, or a path of
// the shared tree. Each of these is an entry of its own whose key begins with the CID,
// so all that is said of one CID lies with the nodes that keep it: they keep the DAG too.

// Pin is a reason to keep a DAG.
type Pin struct {
	CID    protocol.CID `json:"cid"`
	Path   string       `json:"path,omitempty"` // of the shared tree, whose content it is; "" of a pin by hand
	Copies int          `json:"copies"`
	By     peer.ID      `json:"by"`
	At     time.Time    `json:"at,omitzero"`
	Until  time.Time    `json:"until,omitzero"` // when it ends by itself, if it does
	// Left says that there is no pin yet, or none is to be made: an earlier release, which
	// knew no pins, has left the DAG on the node By. Made says that tasks of a job wrote it
	// for others.
	Left bool `json:"left,omitempty"`
	Made bool `json:"made,omitempty"`
}

// pinValue is what an entry says of a pin.
type pinValue struct {
	Path   string `cbor:"1,keyasint,omitempty"`
	Copies int    `cbor:"2,keyasint"`
	Until  int64  `cbor:"3,keyasint,omitempty"` // Unix time; earlier releases keep it until a later one removes the entry
}

const (
	// pinTogether bounds the pins that are written at once.
	pinTogether = 16
	// byHand is the end of the key of a pin by hand.
	byHand = "/pin"
)

func pinName(root protocol.CID, path string) protocol.EntryName {
	end := byHand
	if path != "" {
		sum := sha256.Sum256([]byte(path))
		end = "/fs-" + strings.ToLower(base32.HexEncoding.WithPadding(base32.NoPadding).EncodeToString(sum[:16]))
	}
	return protocol.EntryName{Space: protocol.SpacePins, Key: root.String() + end}
}

func pinOf(e *protocol.Entry) (Pin, error) {
	text, _, _ := strings.Cut(e.Key, "/")
	root, err := protocol.ParseCID(text)
	if err != nil {
		return Pin{}, err
	}
	var v pinValue
	if err := protocol.Decode(e.Value, &v); err != nil {
		return Pin{}, err
	}
	if v.Copies < 1 || v.Copies > protocol.MaxCopies || pinName(root, v.Path) != e.EntryName {
		return Pin{}, errors.New("a malformed pin")
	}
	p := Pin{CID: root, Path: v.Path, Copies: v.Copies, By: e.Stamp.By, At: time.UnixMicro(e.Stamp.At)}
	if v.Until != 0 {
		p.Until = time.Unix(v.Until, 0)
	}
	return p, nil
}

// over reports whether the time of a pin has ended.
func (p Pin) over(now time.Time) bool { return !p.Until.IsZero() && !now.Before(p.Until) }

// standingPins calls do for each pin that a store knows of and that keeps something.
func standingPins(ctx context.Context, store *storage.Store, now time.Time, do func(Pin)) error {
	return store.Entries().List(protocol.SpacePins, "", "", func(_ protocol.Signed, e *protocol.Entry) (bool, error) {
		if p, err := pinOf(e); err == nil && !e.Deleted && !p.over(now) {
			do(p)
		}
		return true, ctx.Err()
	})
}

// copiesAsked is how many copies somebody wants, who says 0 for the default.
func copiesAsked(copies int) (int, error) {
	if copies < 0 || copies > protocol.MaxCopies {
		return 0, fmt.Errorf("%w: %d copies, from 1 to %d can be asked for", ErrInput, copies, protocol.MaxCopies)
	}
	return cmp.Or(copies, protocol.DefaultCopies), nil
}

// Pin keeps the DAG under a root, which some node must have, with that many copies, 0
// for the default, until it is unpinned. It fails with ErrNotFound and ErrInput.
func (n *Node) Pin(ctx context.Context, root protocol.CID, copies int) (Pin, error) {
	return n.PinFor(ctx, root, copies, 0)
}

// PinFor is Pin for a time, after which nobody has to unpin the DAG; 0 is for good. Of two
// pins by hand the one that lasts longer counts.
func (n *Node) PinFor(ctx context.Context, root protocol.CID, copies int, keep time.Duration) (Pin, error) {
	if err := checkCID(root); err != nil {
		return Pin{}, err
	}
	until, err := n.keptUntil(keep)
	if err != nil {
		return Pin{}, err
	}
	copies, err = copiesAsked(copies)
	if err != nil {
		return Pin{}, err
	}
	if _, err := n.placeKept(ctx, []protocol.CID{root}, copies); err != nil {
		return Pin{}, err
	}
	return n.pin(ctx, Pin{CID: root, Copies: copies, Until: until})
}

// keptUntil is the end of a time to keep something for, zero for none.
func (n *Node) keptUntil(keep time.Duration) (time.Time, error) {
	switch {
	case keep < 0:
		return time.Time{}, fmt.Errorf("%w: a time of %v to keep something for", ErrInput, keep)
	case keep == 0:
		return time.Time{}, nil
	}
	return n.absolute().Add(keep).Truncate(time.Second).Add(time.Second), nil
}

// pin says that there is a pin, which does not end earlier than the one that is there.
func (n *Node) pin(ctx context.Context, p Pin) (Pin, error) {
	e, err := n.entries.Change(ctx, pinName(p.CID, p.Path), func(is *protocol.Entry) (*protocol.Entry, error) {
		until := p.Until
		if is != nil && !is.Deleted {
			if old, err := pinOf(is); err == nil {
				until = laterEnd(old.Until, until)
			}
		}
		value := pinValue{Path: p.Path, Copies: p.Copies}
		if !until.IsZero() {
			value.Until = until.Unix()
		}
		return &protocol.Entry{Value: protocol.Encode(value)}, nil
	})
	if err != nil {
		return Pin{}, fmt.Errorf("pinning %s: %w", p.CID, err)
	}
	n.later.pinned(p.CID, p.Path)
	return pinOf(e)
}

// laterEnd is the later of two ends of pins, of which the zero time is none.
func laterEnd(a, b time.Time) time.Time {
	switch {
	case a.IsZero() || b.IsZero():
		return time.Time{}
	case a.After(b):
		return a
	}
	return b
}

// endPins removes those that this node knows of and whose time is over.
func (n *Node) endPins(ctx context.Context) error {
	var ended []protocol.EntryName
	now := n.absolute()
	err := n.store.Entries().List(protocol.SpacePins, "", "", func(_ protocol.Signed, e *protocol.Entry) (bool, error) {
		if p, err := pinOf(e); err == nil && !e.Deleted && p.over(now) {
			ended = append(ended, e.EntryName)
		}
		return true, ctx.Err()
	})
	for _, name := range ended {
		_, one := n.entries.Change(ctx, name, func(is *protocol.Entry) (*protocol.Entry, error) {
			if is == nil || is.Deleted {
				return nil, ErrNotPinned
			}
			if p, err := pinOf(is); err == nil && !p.over(now) { // it was pinned again
				return nil, ErrNotPinned
			}
			return &protocol.Entry{Deleted: true}, nil
		})
		if !errors.Is(one, ErrNotPinned) {
			err = errors.Join(err, one)
		}
	}
	return err
}

// Unpin lets go of a DAG that was pinned. What nothing else holds on to is removed some
// time later. It fails with ErrNotPinned.
func (n *Node) Unpin(ctx context.Context, root protocol.CID) error {
	if err := checkCID(root); err != nil {
		return err
	}
	left, err := n.withLeft(nil, root)
	if err != nil {
		return err
	}
	// What an earlier release has left here may lie elsewhere too: the entry tells others.
	if err := n.removePin(ctx, root, "", len(left) > 0); err != nil {
		return err
	}
	return n.endLeft(root)
}

func (n *Node) unpin(ctx context.Context, root protocol.CID, path string) error {
	return n.removePin(ctx, root, path, false)
}

// removePin says that there is no pin; with anyhow also if there was none.
func (n *Node) removePin(ctx context.Context, root protocol.CID, path string, anyhow bool) error {
	_, err := n.entries.Change(ctx, pinName(root, path), func(is *protocol.Entry) (*protocol.Entry, error) {
		if !anyhow && (is == nil || is.Deleted) {
			return nil, fmt.Errorf("%w: %s", ErrNotPinned, root)
		}
		return &protocol.Entry{Deleted: true}, nil
	})
	n.later.unpinned(root, path)
	return err
}

// Pins are the pins of a DAG, or with the zero CID all, in the order of the CIDs, and
// what an earlier release has left on this node. It fails with ErrUnreachable.
func (n *Node) Pins(ctx context.Context, root protocol.CID) ([]Pin, error) {
	if err := checkCID(root); err != nil && root.Defined() {
		return nil, err
	}
	prefix := ""
	if root.Defined() {
		prefix = root.String() + "/"
	}
	all, err := n.entries.List(ctx, protocol.SpacePins, prefix)
	if err != nil {
		return nil, fmt.Errorf("listing pins: %w", err)
	}
	var out []Pin
	now := n.absolute()
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if e := all[key]; !e.Deleted {
			if p, err := pinOf(e); err == nil && !p.over(now) {
				out = append(out, p)
			}
		}
	}
	return n.withLeft(out, root)
}

// placeKept has DAGs held by the nodes that keep what is said of them, and returns with
// how many copies the least copied is held.
func (n *Node) placeKept(ctx context.Context, roots []protocol.CID, copies int) (int, error) {
	all := n.storingIn("")
	together := map[string][]protocol.CID{} // those that the same nodes are to hold
	for _, c := range roots {
		keepers := scheduler.Keepers(pinName(c, "").Bucket(), all)
		keepers = slices.Sorted(slices.Values(keepers[:min(copies, len(keepers))]))
		key := fmt.Sprint(keepers)
		together[key] = append(together[key], c)
	}
	held := make(chan int, len(together))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(pinTogether)
	for _, roots := range together {
		group.Go(func() error {
			least, err := n.placeAt(ctx, pinName(roots[0], "").Bucket(), roots, copies)
			held <- least
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return 0, err
	}
	close(held)
	least := protocol.MaxCopies
	for n := range held {
		least = min(least, n)
	}
	return least, nil
}

// placeAt has DAGs held by the nodes that keep a bucket. Where some of these cannot,
// others do, until those who keep it find that they have to.
func (n *Node) placeAt(ctx context.Context, bucket int, roots []protocol.CID, copies int) (int, error) {
	until := n.absolute().Add(keptFor).Truncate(keptFor / 6) // asked for again, it mostly is the same
	all := n.storingIn("")
	keepers := scheduler.Keepers(bucket, all)
	keepers = keepers[:min(copies, len(keepers))]
	least, err := n.placeOn(ctx, scheduler.KeepKey(bucket), roots, copies, keepers, until)
	if err == nil && least >= min(copies, len(all)) || ctx.Err() != nil || errors.Is(err, ErrNotFound) {
		return least, err
	}
	return n.placeOn(ctx, scheduler.KeepKey(bucket), roots, copies, n.storingIn(""), until)
}
