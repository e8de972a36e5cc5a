package protocol

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"time"
)

// keyedJobPrefix begins the names of KeyedJobs. No path and no token of a lock does.
const keyedJobPrefix = "job:"

// KeyedJob is the value of the entry that says which job has a key. It is written before the job's commit, so any node
// that finds it can finish the submission.
type KeyedJob struct {
	Manifest []byte    `cbor:"1,keyasint"`          // in its signed form
	Until    time.Time `cbor:"2,keyasint"`          // the job's KeepUntil
	Replaces CID       `cbor:"3,keyasint,omitzero"` // the job that it retries, if any
}

// KeyedJobName returns the name of the entry for a key. Each scope has its own keys.
func KeyedJobName(scope, key string) EntryName {
	sum := sha256.Sum256(Encode([][]byte{[]byte(scope), []byte(key)}))
	return EntryName{Space: SpaceLocks, Key: keyedJobPrefix + hex.EncodeToString(sum[:])}
}

// IsKeyedJob reports whether the name is from KeyedJobName.
func (n EntryName) IsKeyedJob() bool {
	return n.Space == SpaceLocks && strings.HasPrefix(n.Key, keyedJobPrefix)
}

// KeyedJob returns the job that an entry records, if it does. The entry may be nil.
func (e *Entry) KeyedJob() (job KeyedJob, ok bool) {
	if e == nil || !(EntryName{Space: e.Space, Key: e.Key}).IsKeyedJob() {
		return job, false
	}
	return job, Decode(e.Value, &job) == nil
}
