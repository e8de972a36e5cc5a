package protocol

import "slices"

// MaxEndedJobs limits the jobs that one request compares.
const MaxEndedJobs = 1024

// JobVersion identifies what a node knows about the end of a job. The digest of an open job is zero.
type JobVersion struct {
	_      struct{} `cbor:",toarray"`
	Job    CID
	Digest Digest
}

// EndedJobs asks which of some ended jobs the receiver knows differently. It extends a status request,
// so that an older node answers it without an error, and without a Comparison.
type EndedJobs struct {
	Jobs []JobVersion `cbor:"1,keyasint"`
}

func (v *EndedJobs) bounded() bool {
	return v == nil || len(v.Jobs) <= MaxEndedJobs && !slices.ContainsFunc(v.Jobs, func(j JobVersion) bool { return !j.Job.Defined() })
}

// Comparison answers EndedJobs. The receiver agrees on the jobs that are in neither list.
type Comparison struct {
	Different []CID `cbor:"1,keyasint,omitempty"` // they are open there, or have another digest
	Unknown   []CID `cbor:"2,keyasint,omitempty"`
}

func (c *Comparison) bounded() bool {
	if c == nil {
		return true
	}
	return len(c.Different)+len(c.Unknown) <= MaxEndedJobs && allDefined(c.Different) && allDefined(c.Unknown)
}
