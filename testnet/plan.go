package testnet

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// FaultKind is the type of a Fault.
type FaultKind string

// Every fault lasts for a while and then ends by itself. For example, a killed node restarts.
const (
	FaultKill      FaultKind = "kill"      // SIGKILL; the node restarts with its disk
	FaultWipe      FaultKind = "wipe"      // SIGKILL; the node restarts without its disk
	FaultPower     FaultKind = "power"     // power failure; connections stay open, and the node restarts with its disk
	FaultHang      FaultKind = "hang"      // SIGSTOP
	FaultPartition FaultKind = "partition" // the listed nodes are cut off from all others
	FaultSlowLink  FaultKind = "slowlink"  // the latency between two nodes grows by Amount
	FaultSlowCPU   FaultKind = "slowcpu"   // deliveries to the node are delayed by up to Amount
	FaultSkew      FaultKind = "skew"      // the node's clock is ahead by Amount
)

// FaultKinds returns all kinds, sorted by name.
func FaultKinds() []FaultKind {
	return []FaultKind{FaultHang, FaultKill, FaultPartition, FaultPower, FaultSkew, FaultSlowCPU, FaultSlowLink, FaultWipe}
}

// takesDown reports whether a fault of this kind makes its node unavailable.
func (k FaultKind) takesDown() bool {
	switch k {
	case FaultKill, FaultWipe, FaultPower, FaultHang:
		return true
	}
	return false
}

// nodes returns the least number of nodes that a fault of this kind names.
func (k FaultKind) nodes() int {
	if k == FaultSlowLink {
		return 2
	}
	return 1
}

// Fault is one fault of a plan.
type Fault struct {
	At     time.Duration `json:"at"` // offset from the start of the plan
	For    time.Duration `json:"for"`
	Kind   FaultKind     `json:"kind"`
	Nodes  []int         `json:"nodes"` // one node, both ends of a slow link, or one side of a partition
	Amount time.Duration `json:"amount,omitempty"`
}

func (f Fault) String() string {
	s := fmt.Sprintf("at %s for %s: %s %s", f.At, f.For, f.Kind, formatNodes(f.Nodes))
	if f.Amount != 0 {
		s += " by " + f.Amount.String()
	}
	return s
}

// Plan is a list of faults, sorted by start time.
type Plan []Fault

// String returns one line per fault.
func (p Plan) String() string {
	var b strings.Builder
	for _, f := range p {
		fmt.Fprintln(&b, f)
	}
	return b.String()
}

// Faults configures RandomFaults. The zero value of a field selects its default.
type Faults struct {
	Nodes int           // number of nodes in the testnet
	For   time.Duration // period in which faults begin; default 1 minute
	Every time.Duration // average interval between faults; default 5 seconds
	Kinds []FaultKind   // default: all kinds
	Spare []int         // nodes that are exempt from all faults except partitions
	// Down is the maximum number of nodes that are unavailable at once. The default is 2, which
	// jobs and files with three copies survive.
	Down int
	// Last is the maximum duration of a fault; the minimum is a third of it. The default is 30
	// seconds.
	Last time.Duration
}

func (f Faults) withDefaults() Faults {
	f.For = cmp.Or(f.For, time.Minute)
	f.Every = cmp.Or(f.Every, 5*time.Second)
	f.Down = cmp.Or(f.Down, 2)
	f.Last = cmp.Or(f.Last, 30*time.Second)
	if f.Kinds == nil {
		f.Kinds = FaultKinds()
	}
	return f
}

// Settled returns the time from the start of the last fault until all faults have ended and the
// nodes have noticed.
func (f Faults) Settled() time.Duration { return f.withDefaults().Last + settleTime }

// The maximum Amount of each kind of fault: a link across the world, the run queue of a busy
// machine, and a clock that was never set. The minimum is half of the maximum.
var maxAmount = map[FaultKind]time.Duration{
	FaultSlowLink: 400 * time.Millisecond,
	FaultSlowCPU:  800 * time.Millisecond,
	FaultSkew:     2 * time.Hour,
}

// RandomFaults generates a plan. The same arguments always produce the same plan. A node has at
// most one fault at a time, not counting partitions, and there is at most one partition at a time.
func RandomFaults(seed uint64, f Faults) Plan {
	d := &planner{Faults: f.withDefaults(), rng: rand.New(rand.NewPCG(seed, 1)), busy: map[int]time.Duration{}}
	var p Plan
	for at := d.between(d.Every/2, 3*d.Every/2); at < d.For; at += d.between(d.Every/2, 3*d.Every/2) {
		if fault, ok := d.fault(at); ok {
			p = append(p, fault)
		}
	}
	return p
}

// settleTime is the minimum gap between two faults of one node, and between two partitions. It lets
// the node restart and the others notice.
const settleTime = 10 * time.Second

// planner holds the state of RandomFaults.
type planner struct {
	Faults
	rng   *rand.Rand
	busy  map[int]time.Duration // when each node may have its next fault
	downs []time.Duration       // when each unavailable node has recovered
	split time.Duration         // when the next partition may begin
}

func (d *planner) between(low, high time.Duration) time.Duration {
	return low + time.Duration(d.rng.Int64N(int64(high-low)+1)).Truncate(time.Millisecond)
}

// fault picks a random fault, and reports whether it is allowed at the given time.
func (d *planner) fault(at time.Duration) (Fault, bool) {
	f := Fault{At: at, For: d.between(d.Last/3, d.Last), Kind: d.Kinds[d.rng.IntN(len(d.Kinds))]}
	d.downs = slices.DeleteFunc(d.downs, func(until time.Duration) bool { return until <= at })
	switch {
	case f.Kind == FaultPartition:
		return d.partition(f)
	case f.Kind.takesDown() && len(d.downs) >= d.Down:
		return f, false
	}
	if f.Nodes = d.free(at, f.Kind.nodes()); len(f.Nodes) < f.Kind.nodes() {
		return f, false
	}
	until := at + f.For + settleTime
	for _, i := range f.Nodes {
		d.busy[i] = until
	}
	if f.Kind.takesDown() {
		d.downs = append(d.downs, until)
	}
	if most := maxAmount[f.Kind]; most > 0 {
		f.Amount = d.between(most/2, most)
	}
	return f, true
}

// partition picks one side of a partition, with at most half of the nodes.
func (d *planner) partition(f Fault) (Fault, bool) {
	if d.split > f.At || d.Nodes < 2 {
		return f, false
	}
	side := d.rng.Perm(d.Nodes)[:1+d.rng.IntN(d.Nodes/2)]
	slices.Sort(side)
	f.Nodes, d.split = side, f.At+f.For+settleTime
	return f, true
}

// free picks up to count nodes that are neither faulty nor spared.
func (d *planner) free(at time.Duration, count int) []int {
	var out []int
	for _, i := range d.rng.Perm(d.Nodes) {
		if len(out) < count && d.busy[i] <= at && !slices.Contains(d.Spare, i) {
			out = append(out, i)
		}
	}
	return out
}
