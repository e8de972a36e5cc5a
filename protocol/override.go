package protocol

import "fmt"

// MaxOverrides limits the encoded Overrides of a job.
const MaxOverrides = MaxManifest / 2

// Override names sent files that count instead of the versions that an earlier job has returned.
type Override struct {
	// Job is the one whose versions the submitter had fetched, and has changed since. If it is zero, the sent files
	// count instead of those of any job.
	Job CID `cbor:"1,keyasint,omitempty" json:"job,omitempty"`
	// Paths start at the script's working directory.
	Paths []string `cbor:"2,keyasint" json:"paths"`
}

// Overrides are the exceptions to the rule that a conflict between a sent file and a dependency's goes to the
// dependency. A worker cannot find them by itself, because only the submitter knows what it has fetched.
type Overrides []Override

// Check fails if the list exceeds its limit.
func (o Overrides) Check() error {
	if len(o) > 0 && len(Encode(o)) > MaxOverrides {
		return fmt.Errorf("the names of the files that replace those of earlier jobs exceed the limit of %d KiB", MaxOverrides>>10)
	}
	return nil
}

// MaxFetched limits the encoded Fetched of a job.
const MaxFetched = MaxManifest / 4

// Fetched names the sent files that the submitter has only fetched from jobs other than the dependencies. They are not
// its changes, so a dependency's file or directory counts instead. Each path starts at the script's working directory,
// and that of a directory stands for all that was sent in it.
type Fetched []string

// Check fails if the list exceeds its limit.
func (f Fetched) Check() error {
	if len(f) > 0 && len(Encode(f)) > MaxFetched {
		return fmt.Errorf("the names of the files that were fetched from other jobs exceed the limit of %d KiB", MaxFetched>>10)
	}
	return nil
}
