package protocol

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
)

// Limits on entries. Entries are for small records, and larger content belongs in blocks.
const (
	// MaxEntryKey limits a key. A full message of keys as long as Linux's paths would not fit, and
	// such paths are not used in practice.
	MaxEntryKey = 1 << 10
	// MaxEntryValue limits a value.
	MaxEntryValue = 64 << 10
	// MaxEntries limits the entries in one message.
	MaxEntries = 1024
	// MaxSaw limits the writers in Entry.Saw. The least recent writer is dropped first.
	MaxSaw = 16
	// EntryBuckets is the number of buckets into which keys are hashed. Rendezvous hashing chooses
	// each bucket's replicas. With 50 nodes each holds about 15 buckets, which balances the load.
	EntryBuckets = 256
)

// ErrEntry is returned for an entry that is malformed or has an invalid signature.
var ErrEntry = errors.New("bad entry")

// Errors of an access to the replicas of an entry.
var (
	// ErrNoQuorum reports that too few replicas responded. Nothing was written.
	ErrNoQuorum = errors.New("unavailable")
	// ErrUnconfirmed reports that too few replicas acknowledged a write. It may still take effect.
	ErrUnconfirmed = errors.New("too few replicas confirmed the write, so it may or may not take effect")
)

// Space is a key space for entries.
type Space string

const (
	SpaceValues Space = "kv" // users' keys and values
	SpaceFiles  Space = "fs" // paths of the shared tree
	SpacePins   Space = "pin"
	SpaceMemo   Space = "memo" // memoized task results; see Memo
	// SpaceLocks holds the file locks of mounts, which are short-lived leases, and the keys of jobs; see KeyedJob.
	SpaceLocks Space = "lock"
)

// Spaces returns all spaces.
func Spaces() []Space { return []Space{SpaceValues, SpaceFiles, SpacePins, SpaceMemo, SpaceLocks} }

func (s Space) known() bool { return slices.Contains(Spaces(), s) }

// IsNamespace reports whether s holds names that users create and list: files and keys. A node
// reports such a name as absent only if it has a complete copy of the name's bucket.
func (s Space) IsNamespace() bool { return s == SpaceFiles || s == SpaceValues }

// Writer returns the role that a member needs to write to s.
func (s Space) Writer() string {
	if s == SpaceMemo {
		return RoleWork
	}
	return RoleSubmit
}

// EntryName identifies an entry.
type EntryName struct {
	_     struct{} `cbor:",toarray"`
	Space Space
	Key   string
}

func (n EntryName) bounded() bool {
	return n.Space.known() && n.Key != "" && len(n.Key) <= MaxEntryKey
}

// Bucket returns the entry's bucket. The names in one directory share a bucket, so that one request
// can list it. So do the pins of one CID.
func (n EntryName) Bucket() int {
	group := n.Key
	switch i := strings.LastIndexByte(n.Key, '/'); {
	case n.Space == SpaceFiles && i >= 0:
		group = n.Key[:i]
	case n.Space == SpacePins:
		group, _, _ = strings.Cut(n.Key, "/")
	}
	sum := sha256.Sum256([]byte(string(n.Space) + "\x00" + group))
	return int(sum[0])
}

// Compare orders names by space, then key.
func (n EntryName) Compare(o EntryName) int {
	return cmp.Or(cmp.Compare(n.Space, o.Space), cmp.Compare(n.Key, o.Key))
}

// Stamp orders the writes to one name, first by a hybrid logical clock (Kulkarni et al., "Logical
// Physical Clocks", 2014) and then by writer. The clock is the writer's time, or one more than the
// latest stamp that it has seen if that is later. Stamps are unique per name.
type Stamp struct {
	_  struct{} `cbor:",toarray"`
	At int64    // microseconds since 1970
	By peer.ID
}

// Compare orders stamps. The zero stamp sorts first.
func (s Stamp) Compare(o Stamp) int { return cmp.Or(cmp.Compare(s.At, o.At), cmp.Compare(s.By, o.By)) }

// IsZero reports whether s is the zero stamp.
func (s Stamp) IsZero() bool { return s == Stamp{} }

// Entry is a value that a member wrote under a name. Of two entries of one name, the one with the
// higher stamp wins, except that paths of the shared tree also keep concurrent writes; see Records.
type Entry struct {
	EntryName `cbor:"1,keyasint"`
	Value     []byte `cbor:"2,keyasint,omitempty"`
	Deleted   bool   `cbor:"3,keyasint,omitempty"` // the entry is a tombstone
	Stamp     Stamp  `cbor:"4,keyasint"`
	// Saw holds, for each writer, the latest stamp that this entry's writer had seen for the name.
	// A replaced write that it had not seen was concurrent.
	Saw []Stamp `cbor:"5,keyasint,omitempty"`

	// The remaining fields are set only in SpaceFiles.

	// File replaces Value, which store formats 2 and 3 used. FileState reads both forms.
	File *FileState `cbor:"6,keyasint,omitempty"`
	// Epoch identifies the set of replicas that the writer asked.
	Epoch uint64 `cbor:"7,keyasint,omitempty"`
	// Tentative reports that the entry adds only its own write to what a quorum of those replicas
	// already had, so it may be discarded if it loses its round; see LostTo.
	Tentative bool `cbor:"8,keyasint,omitempty"`
}

// UnmarshalCBOR implements cbor.Unmarshaler. An entry is encoded as an array, an option that it
// inherits from EntryName; in store formats 2 and 3 the array has only the first five fields.
func (e *Entry) UnmarshalCBOR(b []byte) error {
	type plain Entry
	return DecodeGrown(b, 5, 8, (*plain)(e))
}

// maxEntryBody bounds an encoded entry.
const maxEntryBody = MaxEntryValue + MaxEntryKey + MaxSaw*256

// After makes e a causal successor of seen, which may be nil.
func (e *Entry) After(seen *Entry) {
	if seen == nil {
		return
	}
	by := map[peer.ID]int64{}
	for _, s := range append(slices.Clone(seen.Saw), seen.Stamp) {
		by[s.By] = max(by[s.By], s.At)
	}
	e.Saw = nil
	for id, at := range by {
		e.Saw = append(e.Saw, Stamp{At: at, By: id})
	}
	slices.SortFunc(e.Saw, func(a, b Stamp) int { return b.Compare(a) })
	e.Saw = e.Saw[:min(len(e.Saw), MaxSaw)]
}

// Knows reports whether e has stamp s or was written after seeing it.
func (e *Entry) Knows(s Stamp) bool {
	return e.Stamp == s || slices.ContainsFunc(e.Saw, func(seen Stamp) bool { return seen.By == s.By && seen.At >= s.At })
}

// SignEntry signs e. The key must belong to the writer in e's stamp.
func SignEntry(e *Entry, key crypto.PrivKey) (Signed, error) {
	if err := e.check(); err != nil {
		return Signed{}, err
	}
	body := Encode(e)
	if len(body) > maxEntryBody {
		return Signed{}, fmt.Errorf("%w: %w: %d bytes", ErrEntry, ErrTooLarge, len(body))
	}
	return sign(domainEntry, body, key)
}

// ReadEntry decodes an entry whose signature has already been verified.
func ReadEntry(s Signed) (*Entry, error) {
	var e Entry
	if len(s.Body) > maxEntryBody {
		return nil, fmt.Errorf("%w: %d bytes", ErrEntry, len(s.Body))
	}
	if err := e.UnmarshalCBOR(s.Body); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrEntry, err)
	}
	return &e, e.check()
}

// OpenEntry verifies an entry's bounds and signature and returns it, or ErrEntry. The caller must
// check that the writer has the required role.
func OpenEntry(s Signed) (*Entry, error) {
	e, err := ReadEntry(s)
	if err != nil {
		return nil, err
	}
	if err := verify(domainEntry, s, e.Stamp.By); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrEntry, err)
	}
	return e, nil
}

// LastOf returns the stamp of writer's latest write to the name, up to and including e, or the zero
// stamp if it never wrote. It reports false if that is unknown because more than MaxSaw writers have
// written since from.
func (e *Entry) LastOf(writer peer.ID, from Stamp) (last Stamp, known bool) {
	if e.Stamp.By == writer {
		return e.Stamp, true
	}
	for _, s := range e.Saw {
		if s.By == writer {
			return s, true
		}
	}
	return Stamp{}, len(e.Saw) < MaxSaw || e.Saw[MaxSaw-1].Compare(from) < 0
}

// Replaces reports whether e wins over another entry of the same name, given their signed bodies.
// The bodies break ties, so a writer that reuses a stamp cannot make replicas diverge.
func (e *Entry) Replaces(body []byte, other *Entry, otherBody []byte) bool {
	return cmp.Or(e.Stamp.Compare(other.Stamp), bytes.Compare(body, otherBody)) > 0
}

func (e *Entry) check() error {
	switch {
	case !e.EntryName.bounded():
		return fmt.Errorf("%w: the name needs a known space and a key of 1 to %d bytes", ErrEntry, MaxEntryKey)
	case len(e.Value) > MaxEntryValue:
		return fmt.Errorf("%w: a value of %d bytes, at most %d", ErrEntry, len(e.Value), MaxEntryValue)
	case e.Deleted && len(e.Value) > 0, e.Stamp.By == "", e.Stamp.At <= 0, len(e.Saw) > MaxSaw,
		slices.ContainsFunc(e.Saw, func(s Stamp) bool { return s.By == "" || s.At > e.Stamp.At }):
		return fmt.Errorf("%w: malformed", ErrEntry)
	case e.File != nil && !e.fileStateValid():
		return fmt.Errorf("%w: malformed file state", ErrEntry)
	}
	return nil
}

// fileStateValid reports whether e may have a file state, and agrees with the one that it has.
func (e *Entry) fileStateValid() bool {
	if e.Space != SpaceFiles || len(e.Value) > 0 {
		return false
	}
	empty := len(e.File.Versions) == 0
	return e.Deleted == empty && e.File.wellFormed()
}
