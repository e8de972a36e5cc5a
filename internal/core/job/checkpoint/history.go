package checkpoint

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

const (
	// leasePrefix starts the name of a record's lease. JOB/STAGE/INDEX/VERSION follows, and then
	// /RUN/BASE/WITHDRAWN if the record names its run.
	leasePrefix = replica.CheckpointLeasePrefix
	// maxVersion keeps the next version from overflowing.
	maxVersion = 1 << 53
	// maxRuns is the number of runs of a task whose records a node keeps. It cannot tell which of two
	// goes on, and each costs the space of a checkpoint.
	maxRuns = 2
)

// emptyDir is an empty file set. Its root, noState, stands for the state of a run that has no checkpoint.
var (
	emptyDir = []byte{0x0a, 0x02, 0x08, 0x01}
	noState  = protocol.NewCID(protocol.CodecDagPB, emptyDir)
)

// record identifies one checkpoint of a task.
type record struct {
	Job  protocol.CID `cbor:"1,keyasint"`
	Task protocol.Key `cbor:"2,keyasint"`
	// Version exceeds those of all records that the run knew of. It does not depend on clocks.
	// Version 0 is the checkpoint that a retry has from the earlier job, which is never sent.
	Version int64        `cbor:"3,keyasint"`
	Root    protocol.CID `cbor:"4,keyasint"` // a file set, or from earlier releases a tar file

	// Run is the task.Work.Run of the writer. It is 0 for inherited files, and if a node of an earlier
	// release has written or forwarded the record. The remaining fields are then zero too.
	Run uint64 `cbor:"5,keyasint,omitempty"`
	// Base is the version from which the run has resumed.
	Base int64 `cbor:"6,keyasint,omitempty"`
	// Withdrawn means that the run was stopped in favor of another, so none of its checkpoints count.
	Withdrawn bool `cbor:"7,keyasint,omitempty"`
}

func (r record) bounded() bool {
	validVersion := r.Version > 0 && r.Version < maxVersion
	validRun := r.Run != 0 || r.Base == 0 && !r.Withdrawn
	validBase := r.Base >= 0 && r.Base < r.Version
	return r.Job.Defined() && r.Root.Defined() && validVersion && validRun && validBase
}

// compare orders the records of one task, oldest first. Two runs on opposite sides of a partition
// may use the same version.
func (r record) compare(o record) int {
	return cmp.Or(
		cmp.Compare(r.Version, o.Version),
		cmp.Compare(r.Root, o.Root),
		cmp.Compare(r.Run, o.Run),
		cmp.Compare(bit(r.Withdrawn), bit(o.Withdrawn)),
	)
}

func bit(set bool) int {
	if set {
		return 1
	}
	return 0
}

// sameCheckpoint reports whether two records differ at most in what they say about the run.
func (r record) sameCheckpoint(o record) bool { return r.Version == o.Version && r.Root == o.Root }

// sameRun reports whether r has the run of o, even if r has lost that run's name.
func (r record) sameRun(o record) bool { return r.Run == o.Run || r.Run == 0 && r.sameCheckpoint(o) }

// copies returns how many nodes need the content of a record, in a job that wants the given number.
func (r record) copies(wanted int) int {
	if r.Withdrawn {
		return 0
	}
	return wanted
}

// name names the checkpoint in messages.
func (r record) name() string {
	if r.Version == 0 {
		return "the checkpoint of the earlier job"
	}
	return fmt.Sprintf("checkpoint %d", r.Version)
}

func (r record) leaseName() string {
	name := fmt.Sprintf("%s%s/%s/%d", leasePrefix, r.Job, r.Task, r.Version)
	if r.Run == 0 {
		return name
	}
	return fmt.Sprintf("%s/%d/%d/%t", name, r.Run, r.Base, r.Withdrawn)
}

// parseLease reverses leaseName.
func parseLease(l storage.Lease) (r record, ok bool) {
	rest, ok := strings.CutPrefix(l.Name, leasePrefix)
	fields := strings.Split(rest, "/")
	namesRun := len(fields) == 7
	if !ok || len(fields) != 4 && !namesRun || len(l.Roots) != 1 {
		return r, false
	}
	var errs [7]error
	r.Root = l.Roots[0]
	r.Job, errs[0] = protocol.ParseCID(fields[0])
	r.Task.Stage, errs[1] = strconv.Atoi(fields[1])
	r.Task.Index, errs[2] = strconv.Atoi(fields[2])
	r.Version, errs[3] = strconv.ParseInt(fields[3], 10, 64)
	if namesRun {
		r.Run, errs[4] = strconv.ParseUint(fields[4], 10, 64)
		r.Base, errs[5] = strconv.ParseInt(fields[5], 10, 64)
		r.Withdrawn, errs[6] = strconv.ParseBool(fields[6])
	}
	return r, cmp.Or(errs[:]...) == nil
}

// history holds records of one task, newest first. Its methods never modify it.
type history []record

// newHistory sorts records that may repeat.
func newHistory(records ...record) history {
	return slices.Compact(slices.SortedFunc(slices.Values(records), func(a, b record) int { return b.compare(a) }))
}

// with returns what a node keeps of h and r: the newest record of each run, for up to maxRuns runs.
func (h history) with(r record) (kept history) {
	for _, next := range newHistory(slices.Concat(h, history{r})...) {
		if len(kept) < maxRuns && !slices.ContainsFunc(kept, next.sameRun) {
			kept = append(kept, next)
		}
	}
	return kept
}

func (h history) without(match func(record) bool) history {
	return slices.DeleteFunc(slices.Clone(h), match)
}

// standing returns the records whose runs have not withdrawn.
func (h history) standing() history {
	withdrawals := h.without(func(r record) bool { return !r.Withdrawn })
	return h.without(func(r record) bool { return slices.ContainsFunc(withdrawals, r.sameRun) })
}

// resumable returns the checkpoints from which the task may resume. The newest standing record decides
// which run counts. Should its content be lost, the older ones of that run follow, and those from
// before the run began, but none that a rival has saved meanwhile.
func (h history) resumable() history {
	standing := h.standing()
	if len(standing) == 0 || standing[0].Root == noState {
		return nil
	}
	newest := standing[0]
	return standing.without(func(r record) bool {
		bothNamed := r.Run != 0 && newest.Run != 0
		isRival := bothNamed && r.Run != newest.Run && r.Version > newest.Base
		return isRival || r.Root == noState
	})
}
