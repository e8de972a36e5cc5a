package protocol

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// MaxActors is the number of actors that a path remembers. Beyond it the oldest are forgotten, so
// a long-absent node's version from such an actor returns as a conflict file; nothing is lost.
const MaxActors = 256

// Dot identifies one write to a path (Preguiça et al., "Dotted Version Vectors", 2010).
//
// An actor is a random number that labels a chain of writes by one process, each of which had seen
// the previous one. It is never stored for reuse, so a node restored from a backup cannot repeat
// a dot. A dot is independent of the ballot of the entry that carries it.
type Dot struct {
	_     struct{} `cbor:",toarray"`
	Actor uint64
	At    int64 // microseconds since 1970; later than every write that the writer had seen
}

// Compare orders dots by time, then by actor.
func (d Dot) Compare(o Dot) int {
	return cmp.Or(cmp.Compare(d.At, o.At), cmp.Compare(d.Actor, o.Actor))
}

// FileVersion is one version of a file, directory or symbolic link.
type FileVersion struct {
	Dot    Dot     `cbor:"1,keyasint"`
	By     peer.ID `cbor:"2,keyasint"`
	Kind   string  `cbor:"3,keyasint"`
	Root   CID     `cbor:"4,keyasint,omitempty"`
	Size   int64   `cbor:"5,keyasint,omitempty"`
	Target string  `cbor:"6,keyasint,omitempty"`
	Copies int     `cbor:"7,keyasint,omitempty"`
	// Pin identifies the pin entry that holds Root for this version. It is zero in versions from
	// store formats 2 and 3, which have one pin for each pair of content and path.
	Pin uint64 `cbor:"8,keyasint,omitempty"`
	// Spread means that Root is placed by segment.
	Spread bool `cbor:"16,keyasint,omitempty"`
	// Label is the Unix time that appears in the name of this version's conflict file.
	Label int64 `cbor:"9,keyasint"`

	// The remaining fields change without a new dot, so a change to them loses to a concurrent
	// delete or overwrite. ModeAt and TimeAt, in microseconds, order concurrent changes.
	Mode     uint32 `cbor:"10,keyasint,omitempty"`
	ModeAt   int64  `cbor:"11,keyasint,omitempty"`
	ModSec   int64  `cbor:"12,keyasint"`
	ModNanos int64  `cbor:"13,keyasint,omitempty"`
	TimeAt   int64  `cbor:"14,keyasint,omitempty"`
	// Demoted marks a version that a writer saw as a conflict file. It stays one even after the
	// version that held the path is removed.
	Demoted bool `cbor:"15,keyasint,omitempty"`
}

// ModTime returns the modification time.
func (v FileVersion) ModTime() time.Time { return time.Unix(v.ModSec, v.ModNanos) }

// SetModTime sets the modification time.
func (v *FileVersion) SetModTime(t time.Time) { v.ModSec, v.ModNanos = t.Unix(), int64(t.Nanosecond()) }

// MergeAttributes returns v with the newer mode and the newer time of v and o.
func (v FileVersion) MergeAttributes(o FileVersion) FileVersion {
	if cmp.Or(cmp.Compare(v.ModeAt, o.ModeAt), cmp.Compare(v.Mode, o.Mode)) < 0 {
		v.Mode, v.ModeAt = o.Mode, o.ModeAt
	}
	if cmp.Or(cmp.Compare(v.TimeAt, o.TimeAt), v.ModTime().Compare(o.ModTime())) < 0 {
		v.ModSec, v.ModNanos, v.TimeAt = o.ModSec, o.ModNanos, o.TimeAt
	}
	return v
}

func (v FileVersion) join(o FileVersion) FileVersion {
	v.Demoted = v.Demoted || o.Demoted
	return v.MergeAttributes(o)
}

// FileState is the state of one path: a multi-value register. A write removes exactly the versions
// that it has seen, so concurrent versions survive side by side. A path without versions is deleted.
type FileState struct {
	// Versions holds the live versions, newest first.
	Versions []FileVersion `cbor:"1,keyasint,omitempty"`
	// Seen is the version vector: the latest known write of each actor, sorted by actor.
	Seen []Dot `cbor:"2,keyasint,omitempty"`
	// Changed is the time of the last change by the writer's logical clock, in microseconds since 1970.
	// It only dates the trash. Earlier releases ignore it, and leave it zero when they write.
	Changed int64 `cbor:"3,keyasint,omitempty"`
}

func byActor(d Dot, actor uint64) int { return cmp.Compare(d.Actor, actor) }

// Covers reports whether s has seen the write d.
func (s FileState) Covers(d Dot) bool {
	i, found := slices.BinarySearchFunc(s.Seen, d.Actor, byActor)
	return found && s.Seen[i].At >= d.At
}

func (s FileState) version(d Dot) (FileVersion, bool) {
	i, found := slices.BinarySearchFunc(s.Versions, d, func(v FileVersion, d Dot) int { return d.Compare(v.Dot) })
	if !found {
		return FileVersion{}, false
	}
	return s.Versions[i], true
}

// observe adds d to the version vector, which the caller must own.
func (s *FileState) observe(d Dot) {
	i, found := slices.BinarySearchFunc(s.Seen, d.Actor, byActor)
	if found {
		s.Seen[i].At = max(s.Seen[i].At, d.At)
		return
	}
	s.Seen = slices.Insert(s.Seen, i, d)
}

// Join returns the state that includes every write of s and of o. It is commutative, associative
// and idempotent.
func (s FileState) Join(o FileState) FileState {
	out := FileState{Seen: slices.Clone(s.Seen), Changed: max(s.Changed, o.Changed)}
	for _, d := range o.Seen {
		out.observe(d)
	}
	for _, v := range s.Versions {
		if same, both := o.version(v.Dot); both {
			out.Versions = append(out.Versions, v.join(same))
		} else if !o.Covers(v.Dot) {
			out.Versions = append(out.Versions, v)
		}
	}
	for _, v := range o.Versions {
		if _, both := s.version(v.Dot); !both && !s.Covers(v.Dot) {
			out.Versions = append(out.Versions, v)
		}
	}
	slices.SortFunc(out.Versions, func(a, b FileVersion) int { return b.Dot.Compare(a.Dot) })
	return out
}

// Includes reports whether joining o would add nothing to s, apart from actors that s forgot.
func (s FileState) Includes(o FileState) bool {
	return slices.Equal(s.Join(o).Versions, s.Versions) &&
		!slices.ContainsFunc(o.Seen, func(d Dot) bool { return !s.Covers(d) && !s.forgot(d) })
}

// forgot reports whether d is older than every inactive actor of a full version vector.
func (s FileState) forgot(d Dot) bool {
	return len(s.Seen) >= MaxActors && !slices.ContainsFunc(s.Seen, func(seen Dot) bool { return seen.At < d.At && !s.active(seen.Actor) })
}

func (s FileState) active(actor uint64) bool {
	return slices.ContainsFunc(s.Versions, func(v FileVersion) bool { return v.Dot.Actor == actor })
}

// With returns s with the new version v, whose dot must be later than every dot in s.
func (s FileState) With(v FileVersion) FileState {
	out := FileState{Versions: append([]FileVersion{v}, s.Versions...), Seen: slices.Clone(s.Seen)}
	out.observe(v.Dot)
	if excess := len(out.Seen) - MaxActors; excess > 0 {
		idle := slices.DeleteFunc(slices.Clone(out.Seen), func(d Dot) bool { return out.active(d.Actor) })
		slices.SortFunc(idle, Dot.Compare)
		oldest := idle[:min(excess, len(idle))]
		out.Seen = slices.DeleteFunc(out.Seen, func(d Dot) bool { return slices.Contains(oldest, d) })
	}
	return out
}

// maxDotTime keeps the successor of any dot from overflowing.
const maxDotTime = 1 << 62

// wellFormed checks the order and the bounds that the methods rely on.
func (s FileState) wellFormed() bool {
	for i, d := range s.Seen {
		inOrder := i == 0 || s.Seen[i-1].Actor < d.Actor
		if !inOrder || !inRange(d.At, 1, maxDotTime) {
			return false
		}
	}
	for i, v := range s.Versions {
		inOrder := i == 0 || s.Versions[i-1].Dot.Compare(v.Dot) > 0
		if !inOrder || v.By == "" || !s.Covers(v.Dot) {
			return false
		}
	}
	return true
}

// legacyFile is the value of a path in store formats 2 and 3.
type legacyFile struct {
	Kind    string    `cbor:"1,keyasint"`
	Root    CID       `cbor:"2,keyasint"`
	Size    int64     `cbor:"3,keyasint,omitempty"`
	Mode    uint32    `cbor:"4,keyasint,omitempty"`
	ModTime time.Time `cbor:"5,keyasint"`
	Target  string    `cbor:"6,keyasint,omitempty"`
	Copies  int       `cbor:"7,keyasint,omitempty"`
}

// FileState returns the state that an entry of SpaceFiles records. For an entry from store format
// 2 or 3, the state is derived from its stamps, so every node derives the same one. A nil entry has
// the empty state.
func (e *Entry) FileState() FileState {
	switch {
	case e == nil:
		return FileState{}
	case e.File != nil:
		return *e.File
	}
	var s FileState
	for _, stamp := range e.Saw {
		s.observe(legacyDot(stamp))
	}
	dot := legacyDot(e.Stamp)
	s.observe(dot)
	var old legacyFile
	if e.Deleted || Decode(e.Value, &old) != nil {
		return s
	}
	v := FileVersion{
		Dot: dot, By: e.Stamp.By, Label: time.UnixMicro(dot.At).Unix(), Kind: old.Kind, Root: old.Root, Size: old.Size,
		Target: old.Target, Copies: old.Copies, Mode: old.Mode, ModeAt: dot.At, TimeAt: dot.At,
	}
	v.SetModTime(old.ModTime.Round(time.Microsecond)) // it was stored as a float
	s.Versions = []FileVersion{v}
	return s
}

func legacyDot(s Stamp) Dot {
	sum := sha256.Sum256([]byte(s.By))
	return Dot{Actor: binary.BigEndian.Uint64(sum[:]), At: min(max(s.At, 1), maxDotTime)}
}
