package protocol

import "slices"

const (
	// MaxOpenJobs limits the open jobs that one node coordinates, actively or not.
	MaxOpenJobs = 1_000_000
	// MaxJobBuckets limits the buckets that one request compares.
	MaxJobBuckets = 4096
	// MaxHandedJobs limits the jobs that one request hands over.
	MaxHandedJobs = 64
)

// JobBucket identifies the jobs that expire on the same day, and whose hashes have the same first byte. That byte is
// the lowest of the number, and the days since 1970 in UTC are the others.
type JobBucket uint32

// JobSum is a digest of some jobs and their versions: the exclusive or of a hash of each.
type JobSum [16]byte

// JobBuckets asks for the sums of the jobs in some buckets that both the sender and the receiver should hold.
type JobBuckets struct {
	Buckets []JobBucket `cbor:"1,keyasint"`
}

// Bounded implements Question.
func (q JobBuckets) Bounded() bool { return len(q.Buckets) <= MaxJobBuckets }

// JobBucketsAnswer has one sum for each bucket.
type JobBucketsAnswer struct {
	Answerer
	Sums []JobSum `cbor:"4,keyasint"`
}

// Bounded implements Answer.
func (a JobBucketsAnswer) Bounded() bool { return len(a.Sums) <= MaxJobBuckets }

// HandJobs gives the receiver some jobs that it should hold, and lacks or knows differently. It responds when they
// are on its disk.
type HandJobs struct {
	Jobs []HandedJob `cbor:"1,keyasint"`
}

// HandedJob is a job with its whole ledger.
type HandedJob struct {
	Job      CID      `cbor:"1,keyasint"`
	Sent     Sent     `cbor:"2,keyasint"` // the manifest, and the bundle if that is small and still needed
	Facts    []Signed `cbor:"3,keyasint"`
	Receipts Receipts `cbor:"4,keyasint,omitempty"`
}

// Bounded reports whether the job fits in a request.
func (j HandedJob) Bounded() bool {
	return j.Job.Defined() && j.Sent.Bounded() && max(len(j.Facts), len(j.Receipts)) <= MaxReceiptBatch
}

// Bounded implements Question.
func (q HandJobs) Bounded() bool {
	return len(q.Jobs) <= MaxHandedJobs && !slices.ContainsFunc(q.Jobs, func(j HandedJob) bool { return !j.Bounded() })
}
