package failure

import (
	"cmp"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxMemoryRetries bounds the runs of a task that end for lack of memory. Each one doubles the
	// reservation, so only nodes that disagree about the largest node can reach it.
	maxMemoryRetries = 16
	// maxCrashes is the number of crashes with nothing else in the process at which a task is given up.
	maxCrashes = 3
	// maxSharedCrashes bounds all crashes of a task. It cannot run alone beside the calls of a pool, or in a process
	// that several nodes share.
	maxSharedCrashes = 10
	// maxPatience bounds a failed task's wait for another node, because the other nodes may stay full.
	maxPatience = 2 * time.Minute
)

// patienceBackoff is how long a task waits for a node on which it has not failed. The wait doubles whenever
// the task fails again on the same node.
var patienceBackoff = backoff.Policy{First: 5 * time.Second, Max: maxPatience}

// exitBackoff spaces the runs of a task after its second protocol.CrashUnexplained. The task is never given up, because
// it may be innocent. If it does end its process, then it does so less than a hundred times in a week.
var exitBackoff = backoff.Policy{First: time.Second, Max: 2 * time.Hour}

// Case is what is known about one task.
type Case struct {
	Manifest *protocol.Manifest
	Runs     []*protocol.Fact // its failed runs on the inputs that count, in a fixed order
	Capable  []peer.ID        // the live nodes that could run it, including blamed ones
	Blame    *Blame
	// Voided means that the result of its last attempt was voided, so that attempt is made again.
	Voided bool
	// Crowded means that the job's ledger may soon drop failed runs, and with them the count of attempts.
	Crowded bool
}

// Ruling is what follows from a task's failed runs.
type Ruling struct {
	// Fatal is the run with which the task is given up, or nil. A failed command is not given up, because its last
	// attempt has a result.
	Fatal *protocol.Fact

	// Spent is the number of attempts that the task has used. With MayMove, a worker makes only the next one, and
	// otherwise all that remain.
	Spent   int
	MayMove bool
	// Refundable means that no attempt has been refunded yet, and that one may be.
	Refundable bool

	Delay  time.Duration // from the latest failure to the next run
	Memory int64         // the bytes that the next run must reserve, or 0
	Alone  bool          // the task may have crashed a node; see protocol.Turn

	// Tried holds the nodes on which the task has failed. The next run waits up to Patience for another.
	Tried    map[peer.ID]bool
	Patience time.Duration
	// Insists means that the next attempt is the last. Its Patience begins only when the other nodes have stopped
	// working on the job, because each of their tasks ends by making room for it.
	Insists bool
}

// Judge rules on a task.
func Judge(c Case) Ruling {
	var r Ruling
	if len(c.Runs) > 0 {
		r.Tried = map[peer.ID]bool{}
	}
	var by [Crash + 1][]*protocol.Fact
	for _, f := range c.Runs {
		fault := FaultOf(f.Run)
		by[fault] = append(by[fault], f)
		r.Memory = max(r.Memory, f.Run.Memory)
		if fault != Memory && fault != Crash { // after those, the same node will do
			r.Tried[Where(c.Manifest, f)] = true
		}
	}
	r.Alone = IsSuspect(by[Crash])

	c.countAttempts(&r, by[Program])
	c.setPatience(&r, slices.Concat(by[Program], by[Node]))
	if !c.Manifest.CallsEachItem() { // otherwise its next worker gives it a result that says so
		r.Fatal = FatalCrash(by[Crash])
	}
	r.Fatal = cmp.Or(r.Fatal, c.fatalError(r.Spent, by[Program]), c.fatalHost(by[Node]))
	if r.Fatal == nil && len(by[Memory]) > maxMemoryRetries {
		r.Fatal = by[Memory][maxMemoryRetries]
	}
	return r
}

// Where returns the node on which a run has failed.
func Where(m *protocol.Manifest, f *protocol.Fact) peer.ID {
	if m.Ranks.Nodes > 1 && f.Run.Rank != "" {
		return f.Run.Rank
	}
	return f.By
}

// countsAttempts reports whether the coordinator counts a job's attempts. In a verified job, each voter makes all
// of its own.
func countsAttempts(m *protocol.Manifest) bool { return m.CountsAttempts() && !m.Policy.Verifies() }

// countAttempts fills in what follows from the failures of a task's program.
func (c Case) countAttempts(r *Ruling, failed []*protocol.Fact) {
	m := c.Manifest
	tries := m.Policy.Tries
	if tries < 2 {
		return
	}
	if !countsAttempts(m) {
		if m.Traits().Scripts { // the rule of earlier releases
			r.Spent = min(count(failed, isTryAgain), protocol.MaxRetries)
			r.MayMove = !c.Crowded && len(c.Capable) > 1
		}
		return
	}

	spent := len(failed)
	if last := count(failed, func(f *protocol.Fact) bool { return f.Run.Last }); last > 0 {
		spent = max(spent, tries-1+last) // a worker that may not move reports only its last attempt
	}
	r.Refundable = spent < tries && !c.Voided
	onBlamedNode := func(f *protocol.Fact) bool { return c.Blame.Blames(Where(m, f)) }
	switch {
	case c.Voided:
		spent = max(spent, tries-1)
	case slices.ContainsFunc(failed, onBlamedNode):
		spent--
	}

	r.Spent = min(spent, protocol.MaxRetries)
	r.MayMove = !c.Crowded
	r.Delay = protocol.RetryDelay(len(failed))
	r.Insists = spent >= tries-1
}

// setPatience decides how long a task waits for another node, given the failures of its program and of its nodes.
func (c Case) setPatience(r *Ruling, failed []*protocol.Fact) {
	switch {
	case c.Manifest.Level < protocol.LevelAttempts:
		r.Patience = patienceBackoff.First
	case r.Insists:
		r.Patience = patienceBackoff.Max
	default:
		repeats := max(0, len(failed)-len(c.nodesOf(failed))) // a run with ranks may name two nodes
		r.Patience = patienceBackoff.Delay(repeats)
	}
}

// fatalError returns the failure of a task's program with which the task is given up, or nil.
func (c Case) fatalError(spent int, failed []*protocol.Fact) *protocol.Fact {
	errors := slices.DeleteFunc(slices.Clone(failed), isTryAgain)
	if len(errors) == 0 {
		return nil
	}
	m := c.Manifest
	permanent := slices.IndexFunc(errors, func(f *protocol.Fact) bool { return f.Run.Permanent })
	if permanent >= 0 && !m.Policy.Verifies() { // such a job takes no node's word
		return errors[permanent]
	}

	latest := slices.MaxFunc(errors, func(a, b *protocol.Fact) int { return a.At.Compare(b.At) })
	if countsAttempts(m) {
		if spent >= m.Policy.Tries {
			return latest
		}
		if !c.Crowded { // otherwise the workers of earlier releases, which count nothing, could go on for ever
			return nil
		}
	}

	if f := c.confirmed(errors); f != nil {
		return f
	}
	neverAgree := len(errors) >= m.Policy.WithDefaults().Retries && c.coversCapable(c.nodesOf(errors))
	if neverAgree && m.Level >= protocol.LevelAttempts {
		return latest
	}
	return nil
}

// confirmed returns an error that two nodes have seen, or the only node that can run the task.
func (c Case) confirmed(errors []*protocol.Fact) *protocol.Fact {
	type evidence struct {
		kind protocol.FailKind
		code int
	}
	witness := map[evidence]peer.ID{}
	for _, f := range errors {
		e := evidence{f.Run.Kind, f.Run.Code}
		if first, seen := witness[e]; len(c.Capable) < 2 || seen && first != f.By {
			return f
		}
		witness[e] = f.By
	}
	return nil
}

// fatalHost returns the failure of a node with which a task is given up, or nil. The task must have used up its
// retries, either on that many nodes or on all that can run it, so one broken node fails no job while others remain.
func (c Case) fatalHost(failed []*protocol.Fact) *protocol.Fact {
	most := c.Manifest.Policy.WithDefaults().Retries
	if len(failed) < most {
		return nil
	}
	broken := c.nodesOf(failed)
	if len(broken) < most && !c.coversCapable(broken) {
		return nil
	}
	return failed[len(failed)-1]
}

// IsSuspect reports whether a task with the given failed runs may have crashed a node. One unexplained end of a process
// is no reason, because every kill causes some.
func IsSuspect(runs []*protocol.Fact) bool {
	crashes := count(runs, func(f *protocol.Fact) bool { return f.Run.Crash != 0 })
	return crashes > min(1, count(runs, isUnexplained))
}

// CrashDelay returns the time from a task's latest crash to its next run, given all its failed runs.
func CrashDelay(runs []*protocol.Fact) time.Duration {
	exits := count(runs, isUnexplained)
	if exits < 2 {
		return 0
	}
	return exitBackoff.Delay(exits - 2)
}

func isUnexplained(f *protocol.Fact) bool { return f.Run.Crash == protocol.CrashUnexplained }

// FatalCrash returns the crash with which a task is given up, among any of its failed runs, or nil.
func FatalCrash(runs []*protocol.Fact) *protocol.Fact {
	alone, all := 0, 0
	for _, f := range runs {
		if FaultOf(f.Run) != Crash || isUnexplained(f) {
			continue
		}
		all++
		if f.Run.Crash == protocol.CrashAlone {
			alone++
		}
		if alone == maxCrashes || all == maxSharedCrashes {
			return f
		}
	}
	return nil
}

// nodesOf returns the nodes on which some runs have failed. A run with ranks has also involved its author.
func (c Case) nodesOf(runs []*protocol.Fact) map[peer.ID]bool {
	if len(runs) == 0 {
		return nil
	}
	nodes := map[peer.ID]bool{}
	for _, f := range runs {
		nodes[f.By] = true
		nodes[Where(c.Manifest, f)] = true
	}
	return nodes
}

func (c Case) coversCapable(nodes map[peer.ID]bool) bool {
	return !slices.ContainsFunc(c.Capable, func(id peer.ID) bool { return !nodes[id] })
}

// isTryAgain reports whether a failure of a program was not its last attempt.
func isTryAgain(f *protocol.Fact) bool { return !f.Run.Kind.Deterministic() }

func count(runs []*protocol.Fact, match func(*protocol.Fact) bool) (n int) {
	for _, f := range runs {
		if match(f) {
			n++
		}
	}
	return n
}
