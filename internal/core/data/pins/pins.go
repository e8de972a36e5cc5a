// Package pins defines the entries that keep content from being collected.
//
// Each reason to keep a DAG is an entry of its own: a user's pin, or a version of a file in the
// shared tree. Its key begins with the CID, so all pins of a DAG share a bucket, and the replicas of
// that bucket also hold the content, unless it is spread. The package has no state.
package pins

import (
	"context"
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// Pin is one reason to keep a DAG.
type Pin struct {
	CID  protocol.CID
	Path string // the file whose content it is, or "" for a user's pin
	// ID distinguishes the versions of a path, so that removing one version's pin cannot race with
	// another version's. It is zero for a user's pin and for pins from store formats 2 and 3.
	ID     uint64
	Copies int
	// Spread means that the DAG is placed by segment, and not on the nodes that store the pin.
	Spread bool
	Until  time.Time // when the pin expires; zero for never

	By peer.ID   // set by Decode
	At time.Time // set by Decode
}

// value is the stored form of a pin.
type value struct {
	Path   string `cbor:"1,keyasint,omitempty"`
	Copies int    `cbor:"2,keyasint"`
	Until  int64  `cbor:"3,keyasint,omitempty"` // Unix time
	ID     uint64 `cbor:"4,keyasint,omitempty"`
	Spread bool   `cbor:"5,keyasint,omitempty"`
}

// Name returns the name of the pin's entry.
func (p Pin) Name() protocol.EntryName {
	suffix := userSuffix
	if p.Path != "" {
		sum := sha256.Sum256([]byte(p.Path))
		suffix = "/fs-" + strings.ToLower(base32.HexEncoding.WithPadding(base32.NoPadding).EncodeToString(sum[:16]))
	}
	if p.ID != 0 {
		suffix += "-" + strconv.FormatUint(p.ID, 32)
	}
	return protocol.EntryName{Space: protocol.SpacePins, Key: p.CID.String() + suffix}
}

// userSuffix ends the key of a user's pin.
const userSuffix = "/pin"

// IsUserPin reports whether an entry is a user's pin, rather than that of a file.
func IsUserPin(name protocol.EntryName) bool {
	return name.Space == protocol.SpacePins && strings.HasSuffix(name.Key, userSuffix)
}

// Bucket returns the bucket of all pins of a DAG.
func Bucket(root protocol.CID) int { return Pin{CID: root}.Name().Bucket() }

// Replicas returns the members that should hold the given number of copies of a pinned DAG, in rank order.
func Replicas(root protocol.CID, copies int, members []peer.ID, last scheduler.Portables) []peer.ID {
	return last.Last(scheduler.Keepers(Bucket(root), members))[:min(copies, len(members))]
}

// Encode returns the value of the pin's entry.
func (p Pin) Encode() []byte {
	v := value{Path: p.Path, Copies: p.Copies, ID: p.ID, Spread: p.Spread}
	if !p.Until.IsZero() {
		v.Until = p.Until.Unix()
	}
	return protocol.Encode(v)
}

// Decode returns the pin that an entry records. Ok is false if the entry is nil, deleted or
// malformed.
func Decode(e *protocol.Entry) (p Pin, ok bool) {
	if e == nil || e.Deleted {
		return Pin{}, false
	}
	text, _, _ := strings.Cut(e.Key, "/")
	root, err := protocol.ParseCID(text)
	var v value
	if errors.Join(err, protocol.Decode(e.Value, &v)) != nil {
		return Pin{}, false
	}
	p = Pin{CID: root, Path: v.Path, ID: v.ID, Copies: v.Copies, Spread: v.Spread, By: e.Stamp.By, At: time.UnixMicro(e.Stamp.At)}
	if v.Until != 0 {
		p.Until = time.Unix(v.Until, 0)
	}
	return p, v.Copies >= 1 && v.Copies <= protocol.MaxCopies && p.Name() == e.EntryName
}

// Expired reports whether the pin's time has run out.
func (p Pin) Expired(now time.Time) bool { return !p.Until.IsZero() && !now.Before(p.Until) }

// Each calls fn for each pin in a store that has not expired.
func Each(ctx context.Context, store *storage.Entries, now time.Time, fn func(Pin)) error {
	return store.List(protocol.SpacePins, "", "", func(_ protocol.Signed, e *protocol.Entry) (bool, error) {
		if p, ok := Decode(e); ok && !p.Expired(now) {
			fn(p)
		}
		return true, ctx.Err()
	})
}

// Copies validates a requested number of copies, and replaces 0 with the default.
func Copies(requested int) (int, error) {
	switch {
	case requested < 0 || requested > protocol.MaxCopies:
		return 0, fmt.Errorf("%w: %d copies were requested; the number must be from 1 to %d", api.ErrInput, requested, protocol.MaxCopies)
	case requested == 0:
		return protocol.DefaultCopies, nil
	}
	return requested, nil
}
