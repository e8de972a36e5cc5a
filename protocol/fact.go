package protocol

import (
	"fmt"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
)

// FactKind is the type of a Fact.
type FactKind string

const (
	// Started means that the submitter began an early job before its commit; see Manifest.Early.
	Started FactKind = "started"
	// Committed means that the author verified that the job can run without its submitter.
	Committed FactKind = "committed"
	// FailedRun means that the author ran the task and it failed.
	FailedRun FactKind = "failed-run"
	// Stopped means that the submitter or an admin asked that no more tasks start. Running tasks
	// finish.
	Stopped FactKind = "stopped"
	// Sampled means that the author drew the tasks of a spot check after it had learned the root.
	Sampled FactKind = "sampled"
	// Final means that the author verified enough complete copies of the result.
	Final FactKind = "final"
	// Failed means that the job cannot succeed.
	Failed FactKind = "failed"
	// Cancelled means that the submitter or an admin canceled the job.
	Cancelled FactKind = "cancelled"
	// Removed means that the submitter or an admin deleted the job's data. It does not change how the
	// job ended.
	Removed FactKind = "removed"
	// Lost means that the author found no live holder of a task's result.
	Lost FactKind = "lost"
	// Cleared means that the author saw some of the jobs in the manifest's After meet their conditions, or be replaced.
	Cleared FactKind = "cleared"
	// Pruned means that the records of a schedule's earlier runs are dropped; see Schedule.Keep.
	Pruned FactKind = "pruned"
	// Interrupted means that the author stopped its run of a task. It only records what the run left.
	Interrupted FactKind = "interrupted"
	// Reopened means that the author knows of a success or a live run that a failure would have destroyed. It
	// begins a new epoch; see Fact.Voidable.
	Reopened FactKind = "reopened"
	// Assigned means that the job was taken over by portable nodes, or handed back; see Custody.
	Assigned FactKind = "assigned"
	// Resolved means that the job's owner or an admin chose one of its different successes; see Choice.
	Resolved FactKind = "resolved"
)

// JobFacts returns the kinds of facts that concern a whole job.
func JobFacts() []FactKind {
	return []FactKind{
		Started, Committed, Cleared, Stopped, Sampled, Final, Failed, Cancelled, Removed, Interrupted, Pruned, Reopened, Assigned, Resolved,
	}
}

// FailKind is the reason that a run of a task failed.
type FailKind string

const (
	// These failures are deterministic: the program would fail the same way on another node.
	FailExit   FailKind = "exit"    // a non-zero exit status
	FailTrap   FailKind = "trap"    // the module trapped or the process crashed
	FailMemory FailKind = "memory"  // exceeded the task's memory limit
	FailTime   FailKind = "timeout" // exceeded the task's time limit
	FailOutput FailKind = "output"  // exceeded the task's output limit
	FailRecord FailKind = "record"  // malformed output records, or input that cannot be decompressed
	FailLoad   FailKind = "load"    // the program itself cannot be loaded
	// These failures are caused by the host, so another node may succeed.
	FailHost  FailKind = "host"  // out of memory, disk space or processes
	FailInput FailKind = "input" // no node could supply an input
	// FailUnknown is not a real run. A coordinator records it for an at-most-once task when the
	// only node allowed to run it is lost.
	FailUnknown FailKind = "unknown"
)

// Deterministic reports whether the same failure is to be expected elsewhere.
func (k FailKind) Deterministic() bool { return k != FailHost && k != FailInput && k != FailUnknown }

func (k FailKind) known() bool {
	switch k {
	case FailExit, FailTrap, FailMemory, FailTime, FailOutput, FailRecord, FailLoad, FailHost, FailInput, FailUnknown:
		return true
	}
	return false
}

// NoRoom is the Code of a run that failed for lack of space for its output. It does not count
// against the task while other nodes have space.
const NoRoom = 1

// Unavailable is the Code of a run whose program reported that its node cannot run the job, for
// example because it lacks the right interpreter. It does not count against the task.
const Unavailable = 2

// TryAgain is the Code of a failed attempt that is not the task's last; see Turn.MayMove.
const TryAgain = 3

// Withdrawn is the Code of a FailUnknown with which the submitter or an admin cancels one task.
const Withdrawn = 4

// IsWithdrawal reports whether f cancels its task. It may be nil.
func (f *Failure) IsWithdrawal() bool {
	return f != nil && f.Kind == FailUnknown && f.Code == Withdrawn
}

// Failure describes a failed run of a task.
type Failure struct {
	Task   Key      `cbor:"1,keyasint"`
	Inputs Digest   `cbor:"2,keyasint"`
	Kind   FailKind `cbor:"3,keyasint"`
	Code   int      `cbor:"4,keyasint"` // the exit status for FailExit; otherwise 0 or one of the above
	Text   string   `cbor:"5,keyasint"` // a one-line message
	Tail   []byte   `cbor:"6,keyasint"` // the tail of the task's log
	Log    CID      `cbor:"7,keyasint"`
	Lost   CID      `cbor:"8,keyasint"` // the missing input, for FailInput
	// Memory, for FailHost, means that the run ended for lack of memory, and is the number of bytes
	// that the next one should reserve.
	Memory int64 `cbor:"9,keyasint,omitempty"`
	// Item is the item on which the program failed, if it named one.
	Item *FailedItem `cbor:"10,keyasint,omitempty"`
	// Cause classifies Text.
	Cause Cause `cbor:"11,keyasint,omitempty"`
	// Input and Reason are the parts of a Text that names the task: the file that the task read, if it read only
	// one, and what went wrong. Both are empty for any other Text, and from a worker of an earlier release.
	Input  string `cbor:"12,keyasint,omitempty"`
	Reason string `cbor:"13,keyasint,omitempty"`
	// Last means that the worker took the run for the last of Policy.Tries.
	Last bool `cbor:"110,keyasint,omitempty"`
	// Rank, for a task with ranks, is the node of the rank that failed first.
	Rank peer.ID `cbor:"111,keyasint,omitempty"`
	// Crash, with the code TryAgain, means that the author's process crashed during the run. That is no attempt.
	Crash Crash `cbor:"112,keyasint,omitempty"`
	// Permanent means that a program must not be tried again after this failure.
	Permanent bool `cbor:"170,keyasint,omitempty"`
	// These may go with the code TryAgain. Why is the error of a Go function. NotBefore is the time of the next attempt
	// by the mesh's clock, and replaces RetryDelay.
	Why       string    `cbor:"171,keyasint,omitempty"`
	NotBefore time.Time `cbor:"172,keyasint,omitzero"`
}

// FailedItem is an item that failed its whole run, as in a map without partial results.
type FailedItem struct {
	Index int    `cbor:"1,keyasint"` // among all items of the job
	Text  string `cbor:"2,keyasint"` // the item's own error, on one line
}

func (f *FailedItem) bounded() bool { return f == nil || f.Index >= 0 && len(f.Text) <= MaxText }

// MaxLostReceipts limits the receipts in a Loss. It is several times what a ledger keeps of a task.
const MaxLostReceipts = 64

// Loss lists the receipts of a task whose results were found to be lost. It supersedes the task's
// losses of lower rounds.
type Loss struct {
	Task  Key `cbor:"1,keyasint"`
	Round int `cbor:"2,keyasint"` // starts at 1
	// Receipts holds the SHA2-256 hashes of the receipts' signed bodies, the latest loss first.
	Receipts []Digest `cbor:"3,keyasint"`
}

// Met lists the dependencies of a job that have met their conditions.
type Met struct {
	Jobs []int `cbor:"1,keyasint"` // indexes into the manifest's After
	// Updated lists the services among the other dependencies that have been replaced.
	Updated []UpdatedDependency `cbor:"2,keyasint,omitempty"`
	// Outputs has the outcome of each of Jobs, or zero where the author did not know it. Only scripts have them; see Basis.
	Outputs []Fingerprint `cbor:"3,keyasint,omitempty"`
}

// UpdatedDependency names the version of a service that a job now waits for.
type UpdatedDependency struct {
	_       struct{} `cbor:",toarray"`
	Index   int      // into the manifest's After
	Updates int      // from that version to Job
	Job     CID
}

// Fact is a statement about a whole job or about one of its tasks. Like receipts, facts are
// append-only.
type Fact struct {
	Job  CID       `cbor:"1,keyasint"`
	Kind FactKind  `cbor:"2,keyasint"`
	By   peer.ID   `cbor:"3,keyasint"`
	At   time.Time `cbor:"4,keyasint"`
	Root CID       `cbor:"5,keyasint"` // Sampled, Final
	Text string    `cbor:"6,keyasint"` // Stopped, Failed, Cancelled, Interrupted, Reopened: why
	Run  *Failure  `cbor:"7,keyasint"` // FailedRun
	// Copies is the number of verified copies when the job was committed or ended.
	Copies int `cbor:"8,keyasint"`
	// Seed selects the tasks of a Sampled fact. It is random, and zero in other facts.
	Seed Digest `cbor:"9,keyasint,omitzero"`
	Loss *Loss  `cbor:"10,keyasint,omitempty"` // Lost
	Met  *Met   `cbor:"11,keyasint,omitempty"` // Cleared

	Cut  *Interruption `cbor:"12,keyasint,omitempty"` // Interrupted
	Past *PastRuns     `cbor:"80,keyasint,omitempty"` // Pruned

	// InputCopies, in a Committed fact, is the number of copies of some input, if that may be less than
	// Copies. The lowest in all such facts is in effect.
	InputCopies int `cbor:"13,keyasint,omitempty"`
	// Freed, in a Failed fact, means that the job ran out of space, and that nodes keep none of its inputs
	// and results.
	Freed bool `cbor:"14,keyasint,omitempty"`
	// Cause, in a Failed fact, classifies Text. ExitStatus goes with CauseExit.
	Cause      Cause `cbor:"15,keyasint,omitempty"`
	ExitStatus int   `cbor:"16,keyasint,omitempty"`
	Successor  CID   `cbor:"70,keyasint,omitzero"` // with CauseReplaced

	// Epoch, in a Reopened fact, is the epoch that it begins. In a Final, Failed or Lost fact, it is the latest
	// that the author knew.
	Epoch   int      `cbor:"90,keyasint,omitempty"`
	Verdict *Verdict `cbor:"91,keyasint,omitempty"` // Final, Failed
	Voids   *Voids   `cbor:"92,keyasint,omitempty"` // Reopened
	Custody *Custody `cbor:"93,keyasint,omitempty"` // Assigned
	// CutOff, in a Cancelled fact, means that its author was a portable node that reached no stationary one. A node
	// of 0.6.0 lets a success take precedence only over such a cancellation.
	CutOff bool `cbor:"94,keyasint,omitempty"`

	// Output is set in the Final fact of a success, unless the job is a schedule or its author runs 0.6.0.
	Output Fingerprint `cbor:"180,keyasint,omitempty"`
	Choice *Choice     `cbor:"181,keyasint,omitempty"` // Resolved
}

// Interruption describes a run that ended before its program did.
type Interruption struct {
	Task Key           `cbor:"1,keyasint"`
	Took time.Duration `cbor:"2,keyasint"`
	Log  CID           `cbor:"3,keyasint"`
	// Report has the files of a script that will not run again, as the run left them. It is never a result.
	Report CID `cbor:"4,keyasint,omitzero"`
	// Superseded means that the run was stopped in favor of another run of its task.
	Superseded bool `cbor:"5,keyasint,omitempty"`
	// Preempted means that the run gave way to other work; see Policy.Preemptible.
	Preempted bool `cbor:"130,keyasint,omitempty"`
	// PreemptedBy is the job that needed the room. It is empty for a pool, and for a shortage of memory.
	PreemptedBy CID `cbor:"160,keyasint,omitzero"`
}

// SignFact sets f.By from the key and signs f. The fact's text may quote arbitrary program output,
// so invalid UTF-8 is replaced. Otherwise the fact could not be decoded.
func SignFact(f Fact, key crypto.PrivKey) (Signed, error) { return (*Seen)(nil).SignFact(f, key) }

// SignFact is like the function, and remembers the signature.
func (s *Seen) SignFact(f Fact, key crypto.PrivKey) (Signed, error) {
	id, err := peer.IDFromPrivateKey(key)
	if err != nil {
		return Signed{}, fmt.Errorf("signing a fact: %w", err)
	}
	f.By = id
	f.Text = validUTF8(f.Text)
	if f.Run != nil {
		run := *f.Run
		run.Text = validUTF8(run.Text)
		f.Run = &run
	}
	return s.sign(domainFact, Encode(f), key)
}

// validUTF8 replaces invalid UTF-8 without making text longer.
func validUTF8(text string) string { return strings.ToValidUTF8(text, "?") }

// OpenFact verifies a fact's bounds and signature and returns it, or ErrReceipt.
func OpenFact(s Signed) (*Fact, error) { return openFact(s, verify) }

// OpenFact is like the function, but does not verify a signature again.
func (s *Seen) OpenFact(signed Signed) (*Fact, error) { return openFact(signed, s.verify) }

func openFact(s Signed, verify verifier) (*Fact, error) {
	var f Fact
	if len(s.Body) > 4*MaxText {
		return nil, fmt.Errorf("%w: a fact of %d bytes", ErrReceipt, len(s.Body))
	}
	if err := Decode(s.Body, &f); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrReceipt, err)
	}
	if err := f.check(); err != nil {
		return nil, err
	}
	if err := verify(domainFact, s, f.By); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrReceipt, err)
	}
	return &f, nil
}

func (f *Fact) check() error {
	if !f.Kind.known() {
		return fmt.Errorf("%w: a fact of an unknown kind", ErrReceipt)
	}
	bounded := len(f.Text) <= MaxText && inRange(f.Copies, 0, MaxCopies) && timeBounded(f.At)
	needsRun := f.Kind == FailedRun
	needsRoot := f.Kind == Final || f.Kind == Sampled
	fitsKind := needsRun == (f.Run != nil) && needsRoot == f.Root.Defined()
	if !f.Job.Defined() || !bounded || !fitsKind {
		return fmt.Errorf("%w: a malformed %q", ErrReceipt, f.Kind)
	}
	if f.InputCopies < 0 || f.InputCopies > MaxCopies {
		return fmt.Errorf("%w: a malformed number of copies", ErrReceipt)
	}
	if len(f.Cause) > MaxName || f.Run != nil && len(f.Run.Cause) > MaxName {
		return fmt.Errorf("%w: a malformed cause", ErrReceipt)
	}
	if f.Run != nil && !f.Run.bounded() {
		return fmt.Errorf("%w: a malformed failure", ErrReceipt)
	}
	if (f.Kind == Lost) != (f.Loss != nil) || f.Loss != nil && !f.Loss.bounded() {
		return fmt.Errorf("%w: a malformed loss", ErrReceipt)
	}
	if (f.Kind == Interrupted) != (f.Cut != nil) || f.Cut != nil && !f.Cut.Task.valid() {
		return fmt.Errorf("%w: a malformed interruption", ErrReceipt)
	}
	if (f.Kind == Pruned) != (f.Past != nil) || f.Past != nil && !f.Past.bounded() {
		return fmt.Errorf("%w: a malformed sum of runs", ErrReceipt)
	}
	if (f.Kind == Cleared) != (f.Met != nil) || f.Met != nil && len(f.Met.Jobs)+len(f.Met.Updated) > MaxAfter {
		return fmt.Errorf("%w: a malformed list of dependencies", ErrReceipt)
	}
	if (f.Kind == Resolved) != (f.Choice != nil) || f.Choice != nil && !f.Choice.bounded() {
		return fmt.Errorf("%w: a malformed choice", ErrReceipt)
	}
	if !f.epochsBounded() {
		return fmt.Errorf("%w: a malformed epoch or custody", ErrReceipt)
	}
	return nil
}

func (f *Failure) bounded() bool {
	if !f.Kind.known() || !f.Task.valid() || !f.Item.bounded() {
		return false
	}
	if !f.NotBefore.IsZero() && !timeBounded(f.NotBefore) {
		return false
	}
	longest := max(len(f.Text), len(f.Input), len(f.Reason), len(f.Why))
	return len(f.Tail) <= MaxTail && longest <= MaxText && f.Memory >= 0
}

func (l *Loss) bounded() bool {
	return l.Task.valid() && l.Round >= 1 && len(l.Receipts) <= MaxLostReceipts
}
