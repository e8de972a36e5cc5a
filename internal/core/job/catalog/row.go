package catalog

import (
	"encoding/binary"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Row describes a job that need not be loaded.
type Row struct {
	protocol.JobBrief // Started is when the job was committed or, if that is unknown, created

	KeepUntil time.Time
	Copies    int             // that the job has requested
	Version   protocol.Digest // see scheduler.Ending.Version; zero while the job is open
	// IsRemote means that the job belongs to another region, whose nodes restore its copies.
	IsRemote bool
	// IsSelfContained means that the job needs only its manifest, its ledger and a table of empty splits, all of which
	// fit in one message. The data of any other job is left to repair.
	//
	// Repair takes about 1 kB of memory for each of those other jobs. They include scripts, memoized jobs, jobs that
	// ended under an earlier release, and jobs with a record, secrets, logs, results outside their receipts, or inputs
	// that they may still need.
	IsSelfContained bool
	// LacksResult means that this node knows of the job's result, but does not have the receipts that lead to it.
	LacksResult bool
	// IsErased means that the job has only a tombstone, and no manifest or ledger; see Catalog.Erase.
	IsErased bool
	// Roots are all that the job needs on this node until it expires, besides its manifest. They are known only for a
	// self-contained job without inputs, and are otherwise nil.
	Roots []protocol.CID
	// Place is what package backlog knows about an open job.
	Place []byte
}

// A list of a million jobs has to be read within a second, which CBOR is too slow for. Rows therefore have this layout,
// in which numbers are big-endian, times are Unix microseconds, and a string follows its length:
//
//	bucketPrefix, bucket (4 bytes), ID:  phase, flags, copies, started, keep until, version, roots...
//	list prefix, ^started, ID:           phase, flags, finished, name, submitter, retry of, place
const bucketPrefix = "bucket/"

// list holds the rows of some phases in the order of their starts.
type list struct {
	prefix string
	phases protocol.Phases
}

// Each row is in one list. The two kinds of rows that come in millions have their own, so that a search for the others
// need not read them.
var (
	backlogList   = list{"list/backlog/", protocol.PhaseOpen} // see protocol.JobFilter.SkipBacklog
	openList      = list{"list/open/", protocol.PhaseOpen}
	succeededList = list{"list/succeeded/", protocol.PhaseSucceeded}
	endedList     = list{"list/ended/", protocol.PhaseFlawed | protocol.PhaseFailed | protocol.PhaseCancelled}
)

// The flags of a stored row.
const (
	flagRemoved = 1 << iota
	flagRemote
	flagSelfContained
	flagLacksResult
	flagErased
)

const (
	day = 24 * time.Hour
	// hashOffset is the position of the hash in a CID.
	hashOffset = 4
)

// Bucket returns the job's bucket.
func (r *Row) Bucket() protocol.JobBucket {
	days := r.KeepUntil.Round(time.Microsecond).Unix() / int64(day/time.Second)
	return protocol.JobBucket(days)<<8 | protocol.JobBucket(r.Job[hashOffset])
}

func prefixOf(b protocol.JobBucket) string {
	return string(binary.BigEndian.AppendUint32([]byte(bucketPrefix), uint32(b)))
}

func (r *Row) bucketKey() string { return prefixOf(r.Bucket()) + string(r.Job) }

func (r *Row) list() list {
	switch {
	case r.Phase == protocol.PhaseOpen && r.IsSelfContained:
		return backlogList
	case r.Phase == protocol.PhaseOpen:
		return openList
	case r.Phase == protocol.PhaseSucceeded:
		return succeededList
	}
	return endedList
}

func (r *Row) listKey() string { return r.list().keyAt(r.Cursor()) }

// keyAt returns a key that sorts as its position does.
func (l list) keyAt(at protocol.JobCursor) string {
	return string(binary.BigEndian.AppendUint64([]byte(l.prefix), newestFirst(uint64(at.Started)))) + string(at.Job)
}

// newestFirst converts between a signed time and a number that sorts in the opposite order. It is its own inverse.
func newestFirst(n uint64) uint64 { return n ^ (1<<63 - 1) }

func (r *Row) flags() (flags byte) {
	if r.Removed {
		flags |= flagRemoved
	}
	if r.IsRemote {
		flags |= flagRemote
	}
	if r.IsSelfContained {
		flags |= flagSelfContained
	}
	if r.LacksResult {
		flags |= flagLacksResult
	}
	if r.IsErased {
		flags |= flagErased
	}
	return flags
}

func (r *Row) setFlags(flags byte) {
	r.Removed = flags&flagRemoved != 0
	r.IsRemote = flags&flagRemote != 0
	r.IsSelfContained = flags&flagSelfContained != 0
	r.LacksResult = flags&flagLacksResult != 0
	r.IsErased = flags&flagErased != 0
}

// records returns both stored forms of the row.
func (r *Row) records() []storage.Pair {
	byBucket := []byte{byte(r.Phase), r.flags(), byte(r.Copies)}
	byBucket = appendTime(byBucket, r.Started)
	byBucket = appendTime(byBucket, r.KeepUntil)
	byBucket = append(byBucket, r.Version[:]...)
	for _, root := range r.Roots {
		byBucket = appendString(byBucket, string(root))
	}

	listed := appendTime([]byte{byte(r.Phase), r.flags()}, r.Finished)
	listed = appendString(listed, r.Name)
	listed = appendString(listed, string(r.Submitter))
	listed = appendString(listed, string(r.RetryOf))
	listed = append(listed, r.Place...)
	return []storage.Pair{{Key: r.bucketKey(), Value: byBucket}, {Key: r.listKey(), Value: listed}}
}

// decodeBucketRow reports false if the value is missing or damaged.
func decodeBucketRow(key string, value []byte) (r Row, ok bool) {
	k, v := fields{rest: key}, fields{rest: string(value)}
	k.take(len(bucketPrefix) + 4)
	r.Job = protocol.CID(k.rest)

	r.Phase = protocol.Phases(v.number(1))
	r.setFlags(byte(v.number(1)))
	r.Copies = int(v.number(1))
	r.Started = v.time()
	r.KeepUntil = v.time()
	copy(r.Version[:], v.take(len(r.Version)))
	for v.rest != "" {
		r.Roots = append(r.Roots, protocol.CID(v.string()))
	}
	return r, !v.isShort && len(r.Job) > hashOffset
}

// decodeListRow is like decodeBucketRow. The key is without its prefix.
func decodeListRow(key string, value []byte) (r Row, ok bool) {
	k, v := fields{rest: key}, fields{rest: string(value)}
	r.Started = time.UnixMicro(int64(newestFirst(k.number(8))))
	r.Job = protocol.CID(k.rest)

	r.Phase = protocol.Phases(v.number(1))
	r.setFlags(byte(v.number(1)))
	r.Finished = v.time()
	r.Name = v.string()
	r.Submitter = peer.ID(v.string())
	r.RetryOf = protocol.CID(v.string())
	r.Place = value[len(value)-len(v.rest):]
	return r, !v.isShort && !k.isShort
}

func appendTime(b []byte, t time.Time) []byte {
	return binary.BigEndian.AppendUint64(b, uint64(t.Round(time.Microsecond).UnixMicro()))
}

func appendString(b []byte, s string) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(s))), s...)
}

// fields reads a stored row. If that is too short, it sets isShort and returns zero values.
type fields struct {
	rest    string
	isShort bool
}

func (f *fields) take(n int) (field string) {
	if n > len(f.rest) {
		*f = fields{isShort: true}
		return ""
	}
	field, f.rest = f.rest[:n], f.rest[n:]
	return field
}

func (f *fields) number(size int) (n uint64) {
	for _, b := range []byte(f.take(size)) {
		n = n<<8 | uint64(b)
	}
	return n
}

func (f *fields) time() time.Time { return time.UnixMicro(int64(f.number(8))) }

func (f *fields) string() string { return f.take(int(f.number(2))) }
