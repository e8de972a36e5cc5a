package dirrecord

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"unicode/utf8"

	"github.com/meshnode/meshnode/protocol"
)

// maxLineage bounds the jobs that Lineage returns.
const maxLineage = 1024

// Follows has the jobs that come directly before a job.
type Follows struct {
	Retries protocol.CID // zero unless the job is a retry
	After   []protocol.CID
}

func (f Follows) jobs() []protocol.CID {
	if f.Retries.Defined() {
		return append([]protocol.CID{f.Retries}, f.After...)
	}
	return f.After
}

func (d Dir) follows(job protocol.CID) Follows { return load[Follows](d.file(job, followsSuffix)) }

// Lineage returns some jobs and all that they are known to follow, the nearest first.
func (d Dir) Lineage(jobs []protocol.CID) []protocol.CID {
	all := slices.Clone(jobs)
	for i := 0; i < len(all); i++ {
		for _, earlier := range d.follows(all[i]).jobs() {
			if len(all) < maxLineage && !slices.Contains(all, earlier) {
				all = append(all, earlier)
			}
		}
	}
	return all
}

// LeftByFailures returns the versions that are still as the failed commands of a job have left them, in that job or in
// those that it retries. They are no changes of the user's, unless the user has sent them to the job since.
func (d Dir) LeftByFailures(job protocol.CID) Versions {
	sent := d.Sent(job)
	left := Versions{}
	for attempts := 0; job.Defined() && attempts < maxLineage; attempts++ {
		for key, version := range d.Fetched(job) {
			if _, isKnown := left[key]; !isKnown {
				left[key] = version
			}
		}
		job = d.follows(job).Retries
	}

	maps.DeleteFunc(left, func(key string, version Version) bool {
		info, err := os.Stat(d.Path(key))
		isInput := err == nil && sent[key] == InputOf(info)
		return version.Succeeded || isInput || !version.IsAt(d.Path(key))
	})
	return left
}

// Comparison relates the inputs of a new job to what the directory has fetched from that job's dependencies.
type Comparison struct {
	// Overrides has the inputs that the user has changed since.
	Overrides protocol.Overrides
	// Outdated has the sorted paths that are still as a failed attempt has left them, by the retry that has replaced that
	// attempt. The directory has not fetched them from the retry.
	Outdated map[protocol.CID][]string
}

// Compare compares the inputs of a job that comes after others. For each path, the nearest job from which it was fetched
// counts. A version that any job has brought is no change of the user's.
func (d Dir) Compare(after []protocol.CID, inputs Inputs) Comparison {
	c := Comparison{Outdated: map[protocol.CID][]string{}}
	allFetched := sync.OnceValue(d.allFetched)
	seen := map[string]bool{}
	retries := map[protocol.CID]protocol.CID{} // by the attempt that they have replaced

	for _, job := range d.Lineage(after) {
		retry, wasRetried := retries[job]
		if attempt := d.follows(job).Retries; attempt.Defined() {
			retries[attempt] = cmp.Or(retry, job)
		}
		var sentThen Inputs
		if wasRetried {
			sentThen = d.Sent(job)
		}

		var changed, kept []string // the latter are among the former, and the retry has returned them again
		fetched := d.Fetched(job)
		for _, key := range slices.Sorted(maps.Keys(fetched)) {
			_, isSent := inputs[key]
			_, wasSent := sentThen[key]
			matters := isSent || wasSent && fetched[key].Removed
			switch {
			case seen[key] || !matters:
			case fetched[key].IsAt(d.Path(key)):
				if wasRetried && !fetched[key].Succeeded {
					c.Outdated[retry] = append(c.Outdated[retry], key)
				}
			case isSent && isNameable(key) && !d.HasAny(key, allFetched()):
				changed = append(changed, key)
				if wasRetried && fetched[key].Succeeded {
					kept = append(kept, key)
				}
			}
			seen[key] = true
		}
		if len(changed) > 0 {
			c.Overrides = append(c.Overrides, protocol.Override{Job: job, Paths: changed})
		}
		if len(kept) > 0 {
			c.Overrides = append(c.Overrides, protocol.Override{Job: retry, Paths: kept})
		}
	}
	return c
}

// HasAny reports whether the path with a key has one of some fetched versions.
func (d Dir) HasAny(key string, fetched []Versions) bool {
	return slices.ContainsFunc(fetched, func(versions Versions) bool {
		version, exists := versions[key]
		return exists && version.IsAt(d.Path(key))
	})
}

// isNameable reports whether a manifest can have a key.
func isNameable(key string) bool { return filepath.IsLocal(key) && utf8.ValidString(key) }
