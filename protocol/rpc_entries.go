package protocol

import (
	"slices"
	"strings"
)

// The RPCs for entries. Readers and writers contact the replicas of the entry's bucket. Each write
// is one round of Paxos (Rystsov, "CASPaxos", 2018) whose ballot is the new entry's stamp.

var (
	LookCall     = Call[Look, EntryAnswer]{12, "look"}
	PromiseCall  = Call[Promise, EntryAnswer]{13, "promise"}
	KeepCall     = Call[Keep, EntryAnswer]{14, "keep"}
	ListCall     = Call[List, EntryAnswer]{15, "list"}
	CompareCall  = Call[Compare, EntryAnswer]{16, "compare"}
	VersionsCall = Call[Versions, EntryAnswer]{17, "versions"}
	WatchCall    = Call[Watch, EntryAnswer]{18, "watch"}
	SeveralCall  = Call[Several, SeveralAnswer]{25, "several"}
)

// Look asks for entries.
type Look struct {
	Names []EntryName `cbor:"1,keyasint"`
}

// Bounded implements Question.
func (l Look) Bounded() bool {
	return len(l.Names) > 0 && len(l.Names) <= MaxEntries && !slices.ContainsFunc(l.Names, func(n EntryName) bool { return !n.bounded() })
}

// Promise is Paxos's prepare request. It asks the receiver to reject stamps below Ballot for a
// name, and to return its current entry.
type Promise struct {
	Name   EntryName `cbor:"1,keyasint"`
	Ballot Stamp     `cbor:"2,keyasint"`
	// Over means that the ballot was abandoned, so the promise may be forgotten.
	Over bool `cbor:"3,keyasint,omitempty"`
}

// Bounded implements Question.
func (p Promise) Bounded() bool { return p.Name.bounded() && p.Ballot.bounded() }

// Keep asks the receiver to store entries. With Accept, it is Paxos's accept request for one entry,
// which the receiver stores only if it promised exactly that ballot. Otherwise the entries are
// copies from another replica.
type Keep struct {
	Entries []Signed `cbor:"1,keyasint"`
	Accept  bool     `cbor:"2,keyasint,omitempty"`
}

// Bounded implements Question.
func (k Keep) Bounded() bool {
	if k.Accept {
		return len(k.Entries) == 1
	}
	return inRange(len(k.Entries), 1, MaxEntries)
}

// MaxSeveral limits the parts of a Several. Larger batches save little, and every part waits for
// the slowest.
const MaxSeveral = 64

// Several batches the requests of several entry operations. Each part is handled as it would be
// alone: as a Look for one name, a Promise, or a Keep of one entry with Accept.
type Several struct {
	Looks    []EntryName `cbor:"1,keyasint,omitempty"`
	Promises []Promise   `cbor:"2,keyasint,omitempty"`
	Accepts  []Signed    `cbor:"3,keyasint,omitempty"`
	// Mirrors are stored without a promise. They are sent only to nodes that rank portable ones last.
	Mirrors []Signed `cbor:"4,keyasint,omitempty"`
}

// Bounded implements Question.
func (s Several) Bounded() bool {
	parts := len(s.Looks) + len(s.Promises) + len(s.Accepts) + len(s.Mirrors)
	if !inRange(parts, 1, MaxSeveral) {
		return false
	}
	return all(s.Looks, (*EntryName).bounded) && all(s.Promises, (*Promise).Bounded)
}

// List asks for the entries of a space whose keys begin with Prefix and sort after After, in order.
// With InFolder, Prefix is a directory's path ending in "/", and only its direct children are listed.
type List struct {
	Space    Space  `cbor:"1,keyasint"`
	Prefix   string `cbor:"2,keyasint"`
	After    string `cbor:"3,keyasint,omitempty"`
	InFolder bool   `cbor:"4,keyasint,omitempty"`
	// Live lets the answer omit the names that are deleted. Earlier releases ignore it.
	Live bool `cbor:"5,keyasint,omitempty"`
}

// Bounded implements Question.
func (l List) Bounded() bool {
	namesDirectory := l.Space == SpaceFiles && strings.HasSuffix(l.Prefix, "/")
	if l.InFolder && !namesDirectory {
		return false
	}
	return l.Space.known() && len(l.Prefix) <= MaxEntryKey && len(l.After) <= MaxEntryKey
}

// Compare sends the caller's bucket checksums and asks which buckets differ.
type Compare struct {
	Sums []BucketSum `cbor:"1,keyasint"`
	// Namespace selects the spaces for which IsNamespace is true, instead of the others.
	Namespace bool `cbor:"2,keyasint,omitempty"`
	// Complete lists the buckets of Sums of which the caller has a complete copy. Where the
	// checksums match, the receiver's copy is complete too.
	Complete []int `cbor:"3,keyasint,omitempty"`
	// Delivered lists complete buckets whose entries the caller has all sent to the receiver.
	Delivered []int `cbor:"4,keyasint,omitempty"`
	// Horizon is a time, in microseconds, before which every storing member has seen every
	// tombstone of the namespace.
	Horizon int64 `cbor:"5,keyasint,omitempty"`
}

// Bounded implements Question.
func (c Compare) Bounded() bool {
	return len(c.Sums) <= EntryBuckets && !slices.ContainsFunc(c.Sums, func(s BucketSum) bool { return !bucketBounded(s.Bucket) }) &&
		bucketsBounded(c.Complete) && bucketsBounded(c.Delivered)
}

// BucketSum is a checksum of all entries in a bucket.
type BucketSum struct {
	_      struct{} `cbor:",toarray"`
	Bucket int
	Sum    Digest
}

// Versions asks for the versions of a bucket's entries whose names sort after After, in order.
type Versions struct {
	Bucket int       `cbor:"1,keyasint"`
	After  EntryName `cbor:"2,keyasint"`
	// Namespace selects the spaces for which IsNamespace is true, instead of the others.
	Namespace bool `cbor:"3,keyasint,omitempty"`
}

// Bounded implements Question.
func (v Versions) Bounded() bool {
	return bucketBounded(v.Bucket) && (v.After == EntryName{} || v.After.bounded())
}

// Version summarizes the records of a name: the stamp of the head, and the XOR of the SHA-256
// digests of their bodies.
type Version struct {
	_     struct{} `cbor:",toarray"`
	Name  EntryName
	Stamp Stamp
	Sum   Digest
}

// Watch waits for changes under a prefix after a mark. A mark is valid for one boot of the
// receiver. For a mark that is too old or from another boot, the receiver returns what it has. A
// zero mark asks for the current mark.
type Watch struct {
	Space  Space  `cbor:"1,keyasint"`
	Prefix string `cbor:"2,keyasint"`
	Boot   uint64 `cbor:"3,keyasint,omitempty"`
	Mark   uint64 `cbor:"4,keyasint,omitempty"`
}

// Bounded implements Question.
func (w Watch) Bounded() bool {
	return w.Space.known() && len(w.Prefix) <= MaxEntryKey
}

// EntryAnswer is the response to every entry RPC except Several.
type EntryAnswer struct {
	Answerer
	Told *Told `cbor:"16,keyasint,omitempty"`
}

// Bounded implements Answer.
func (a EntryAnswer) Bounded() bool { return a.Told == nil || a.Told.bounded() }

// SeveralAnswer is the response to Several. Its parts answer the looks, then the promises, then the
// accepts.
type SeveralAnswer struct {
	Answerer
	Each []Part `cbor:"16,keyasint,omitempty"`
}

// Bounded implements Answer.
func (a SeveralAnswer) Bounded() bool {
	return len(a.Each) <= MaxSeveral && all(a.Each, (*Part).bounded)
}

func (p *Part) bounded() bool {
	if p.Told != nil && !p.Told.bounded() {
		return false
	}
	return len(p.Error) <= MaxText
}

// Part answers one part of a Several.
type Part struct {
	Told  *Told  `cbor:"1,keyasint,omitempty"`
	Error string `cbor:"2,keyasint,omitempty"` // why the part failed
	Full  bool   `cbor:"3,keyasint,omitempty"` // it failed for lack of space
	// Later means that this part must be retried, because the response would have been too large.
	Later bool `cbor:"4,keyasint,omitempty"`
}

// Told is the payload of a response to an entry RPC. Each field lists the RPCs that set it.
type Told struct {
	Entries []Signed `cbor:"1,keyasint,omitempty"` // Look, Promise, List, Watch
	// Young means that the responder may lack entries of the name's bucket, because it has not yet
	// synchronized with the bucket's previous replicas.
	Young bool `cbor:"2,keyasint,omitempty"` // Look, Promise, Keep
	// Promised is the responder's promised ballot, whether new or not: Promise, Keep.
	Promised *Stamp    `cbor:"3,keyasint,omitempty"`
	More     bool      `cbor:"4,keyasint,omitempty"` // List, Versions: there is another page
	Buckets  []int     `cbor:"5,keyasint,omitempty"` // Compare: those that differ; List: those that may lack entries
	Versions []Version `cbor:"6,keyasint,omitempty"` // Versions
	Mark     uint64    `cbor:"7,keyasint,omitempty"` // Watch
	Gap      bool      `cbor:"8,keyasint,omitempty"` // Watch: earlier changes are unknown, so list again
	// Incomplete lists the requested buckets of which the receiver has no complete copy: Look,
	// Promise, List, Compare.
	Incomplete []int `cbor:"9,keyasint,omitempty"`
	// Deferred reports that a write in progress kept the receiver from storing some entry: Keep.
	Deferred bool `cbor:"10,keyasint,omitempty"`
}

func (s Stamp) bounded() bool { return s.By != "" && s.At > 0 }

func bucketBounded(b int) bool { return b >= 0 && b < EntryBuckets }

func bucketsBounded(buckets []int) bool {
	return len(buckets) <= EntryBuckets && !slices.ContainsFunc(buckets, func(b int) bool { return !bucketBounded(b) })
}

func (t *Told) bounded() bool {
	if len(t.Entries) > MaxEntries || len(t.Versions) > MaxVersions {
		return false
	}
	if !bucketsBounded(t.Buckets) || !bucketsBounded(t.Incomplete) {
		return false
	}
	if t.Promised != nil && !t.Promised.bounded() {
		return false
	}
	return all(t.Versions, func(v *Version) bool { return v.Name.bounded() && v.Stamp.bounded() })
}

// MaxVersions limits the versions in one response. With keys of maximum length they fill a message.
const MaxVersions = 1024
