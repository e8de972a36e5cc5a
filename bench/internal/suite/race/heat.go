package race

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/inputs"
	"github.com/meshnode/meshnode/bench/internal/suite"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// Names of the figures that are read again after they are recorded.
const (
	elapsed   = "Time"
	ratio     = "Ratio"
	held      = "Held"
	heldRatio = "Held ratio"
	heldCPU   = "Held CPU"
	cpu       = "CPU"
	rate      = "Rate"
	sent      = "Sent"
	input     = "Input"
	peak      = "Peak"
)

const (
	mib = 1 << 20
	// scalingEfficiency is the smallest acceptable speedup per node.
	scalingEfficiency = 0.85
)

// heat is one trial of a race: all of its entrants on one input.
type heat struct {
	*suite.Trial
	options // with the race's defaults
	race    race
	in      string // the input's path
	size    int
	seed    uint64
	bytes   int64 // of the input; 0 if the entrants make their own
	verify  inputs.Check
	want    vector // the answer of a loop's sequential program
}

// lap is one entrant's run in a heat.
type lap struct {
	*heat
	entrant entrant
	mesh    *cluster.Cluster // nil if the entrant needs none
	out     string           // the answer's path
	cpu     float64          // seconds that the entrant's scripts used
	written int64            // bytes that they wrote to disk
	victim  *cluster.Member  // the node that --kill killed

	prepared time.Time // when the entrant became ready to run
	launched time.Time // when its latest script started

	writtenElsewhere int64 // bytes that its scripts on the bare host wrote to disk
}

func newHeat(t *suite.Trial, o options, r race) *heat {
	o.scaling = o.scaling || r.cpuBound
	if o.link > 0 && !o.scaling {
		r.nodes = 3
	}
	if r.modes != nil {
		o.modes = r.modes
	}
	o.nodes = cmp.Or(o.testnet, o.nodes, r.nodes, 2)
	h := &heat{Trial: t, options: o, race: r, in: filepath.Join(t.Dir, "in"), seed: rand.Uint64()}
	h.size = max(1, int(float64(r.size)*o.scale))
	h.verify = func(string) error { return nil }
	return h
}

// ours returns meshnode's entrant in each mode.
func (h *heat) ours() []entrant {
	all := h.inModes(h.race.ours)
	for i := 1; i < len(all); i++ {
		all[i].name = all[i].mode.flag()
	}
	return all
}

// inModes returns a copy of an entrant for each mode, if it runs a meshnode binary. All but the first have
// their modes in their names.
func (h *heat) inModes(e entrant) (all []entrant) {
	if !e.on.isBinary() {
		return []entrant{e}
	}
	for i, m := range h.modes {
		variant := e
		variant.mode = m
		if i > 0 {
			variant.name += " " + m.flag()
		}
		all = append(all, variant)
	}
	return all
}

// entrants returns the entrants beside meshnode.
func (h *heat) entrants() []entrant {
	rivals := slices.DeleteFunc(slices.Clone(h.race.rivals), func(e entrant) bool {
		notRequested := e.optional && !slices.Contains(suite.Names(h.rivals), e.name)
		unwanted := notRequested || slices.Contains(h.leftOut(), e.name)
		dropped := h.alone || h.scaling || unwanted
		return dropped && !e.reference
	})
	if h.releaseBin != "" {
		release := h.race.ours
		release.name = releaseName
		release.release = true
		release.target = h.race.releaseTarget
		release.minRate = 0
		rivals = slices.Concat(h.inModes(release), rivals)
	}

	one := h.race.ours
	one.name, one.nodes = oneNodeName, 1
	linkKeepsUp := h.link == 0 || h.race.cpuBound && h.link >= cluster.Gbit
	switch {
	case h.alone:
	case h.scaling && linkKeepsUp:
		one.target = 1 / (scalingEfficiency * float64(h.nodes))
		return append(rivals, h.inModes(one)...)
	case h.link > 0:
		one.target, one.slack = linkTarget, linkSlack
		return append(rivals, h.inModes(one)...)
	}
	return rivals
}

// run writes the input and runs each entrant on it. A reference runs both first and last, and its
// figures are the means, because a machine's speed can change within a minute.
func (h *heat) run() {
	if h.link > 0 {
		h.Must(cluster.CheckNamespaces())
	}
	h.writeInput()
	rivals := h.entrants()
	references := slices.DeleteFunc(slices.Clone(rivals), func(e entrant) bool { return !e.reference })
	others := slices.DeleteFunc(slices.Clone(rivals), func(e entrant) bool { return e.reference })
	h.runLaps(slices.Concat(references, h.ours(), others, references))
	if first := h.ours()[0]; first.mode != "" {
		h.Note += fmt.Sprintf("The nodes of %s have %s. ", meshName, first.mode.flag())
	}
	if h.bytes > 0 {
		h.AddOf(meshName, input, "MiB", float64(h.bytes)/mib)
	}
	h.compareAll(rivals)
}

// runLaps runs the entrants in turn. In a race with a pause, all prepare first, so that their pauses overlap.
func (h *heat) runLaps(entrants []entrant) {
	var waiting []*lap
	for i, e := range entrants {
		l := &lap{heat: h, entrant: e, out: filepath.Join(h.Dir, "out"+strconv.Itoa(i))}
		if !l.isInstalled() {
			continue
		}
		l.prepare()
		if h.race.paused {
			waiting = append(waiting, l)
		} else {
			l.run()
		}
	}
	for _, l := range waiting {
		h.Sleep(time.Until(l.prepared.Add(h.pause)))
		l.refillPageCache()
		l.run()
	}
}

// writeInput writes the race's input, if it has one, and sets the check of the answers.
func (h *heat) writeInput() {
	var err error
	switch {
	case h.race.input != nil:
		h.verify, err = h.race.input(h.in, h.size, h.seed)
		h.Must(err)
	case h.race.generate != nil:
		h.verify = h.race.generate(&lap{heat: h, entrant: entrant{name: "the generator"}, out: h.in + ".scratch"})
	default:
		return
	}
	_, h.bytes, err = inputs.ListFiles(h.in)
	h.Must(err)
}

// compareAll compares each mode of meshnode with the rivals. A rival that has a mode meets only that one.
func (h *heat) compareAll(rivals []entrant) {
	modes := h.ours()
	for _, ours := range modes {
		for _, rival := range rivals {
			if rival.mode == "" || rival.mode == ours.mode {
				h.compare(ours, rival)
			}
		}
	}
	if h.race.sandboxCost > 0 {
		unconfined := modes[1]
		unconfined.slack = h.race.sandboxCost
		h.compare(modes[0], unconfined)
	}
}

// compare records the time of one of meshnode's entrants relative to a rival's, with the rival's target.
func (h *heat) compare(e, rival entrant) {
	ours, theirs := h.Value(e.name, elapsed), h.Value(rival.name, elapsed)
	if math.IsNaN(theirs) {
		return
	}
	meetsAllModes := rival.mode == ""
	add := func(name, unit string, value float64) *suite.Figure {
		if meetsAllModes && e.name != meshName {
			name += " of " + e.name
		}
		return h.AddOf(rival.name, name, unit, value)
	}
	target := rival.target
	if meetsAllModes && e.mode == sandbox {
		target = rival.sandboxTarget
	}

	if f := add(ratio, "", ours/theirs); rival.slack == 0 {
		f.Limit(target)
	} else {
		add("Difference", "s", ours-theirs)
		add("Excess", "s", ours-max(target*theirs, theirs+rival.slack)).AtMost(0)
	}
	if part := h.Value(e.name, held); !math.IsNaN(part) {
		add(heldRatio, "", part/theirs)
	}
}

// add records a figure of the lap's entrant.
func (l *lap) add(name, unit string, value float64) *suite.Figure {
	return l.AddOf(l.entrant.name, name, unit, value)
}

// isInstalled runs the entrant's setup, and notes if that fails.
func (l *lap) isInstalled() bool {
	e := l.entrant
	if e.setup != "" && l.command(e.setup).Run() != nil {
		l.Note += e.name + " is not installed. "
		return false
	}
	return true
}

// prepare does what comes before the clock starts.
func (l *lap) prepare() {
	l.mesh = l.startMesh()
	if l.entrant.prepare != nil {
		l.entrant.prepare(l)
	}
	l.prepared = time.Now()
}

// run runs the entrant, records its figures and checks its answer.
func (l *lap) run() {
	e := l.entrant
	if e.keeps != "" {
		l.Note += fmt.Sprintf("After a crash, %s keeps %s. ", e.name, e.keeps)
	}
	runtime.GC()   // the previous entrant's garbage must not slow this one,
	syscall.Sync() // and neither must its writes
	before := l.counters()
	took := l.add(elapsed, "s", math.NaN()) // the first column
	took.Value = e.run(l)
	if e.minRate > 0 {
		f := l.add(rate, "items/s", float64(l.size)/took.Value)
		f.Least, f.Always = e.minRate, true
	}
	l.recordCosts(before, took.Value)
	if l.victim != nil {
		l.Must(l.mesh.Restart(l.Context(), l.victim))
		l.Must(l.mesh.AwaitMesh(l.Context()))
	}
	if err := l.verify(l.out); err != nil {
		l.Fatalf("the answer of %s is wrong: %w", e.name, err)
	}
	l.Must(os.RemoveAll(l.out))
	if e.ownMesh {
		l.Must(l.mesh.Close())
	}
}

// nodeCount returns the size of the entrant's mesh, or that of meshnode's if it has none.
func (l *lap) nodeCount() int { return cmp.Or(l.entrant.nodes, l.nodes) }

// startMesh returns the entrant's mesh, which lasts for all trials of the race unless it is bare or
// the lap's own.
func (l *lap) startMesh() *cluster.Cluster {
	cfg := cluster.Config{Nodes: l.nodeCount(), Slots: l.slots, Pinned: l.scaling}
	if l.entrant.on == binary {
		cfg.Bin = l.binary()
		cfg.Sandbox = l.entrant.mode == sandbox
		cfg.Env = l.pythonEnv()
	}
	switch {
	case l.entrant.on == noMesh:
		return nil
	case l.entrant.on == bareNode:
		return l.startBare(2)
	case l.entrant.on == bareHost:
		return l.startBare(0)
	case l.testnet > 0:
		cfg.Testnet = &testnet.Config{Funcs: program().Config.Funcs}
	case l.entrant.on == thisProgram:
		cfg.Program = program()
	case l.link > 0:
		cfg.Net, cfg.Link = cluster.InNamespaces, l.link
	}
	if l.taskMemory != "" {
		cfg.Flags = []string{"--task-memory", l.taskMemory}
	}
	if l.entrant.ownMesh {
		cfg.Dir = l.out + ".nodes"
		l.Must(os.Mkdir(cfg.Dir, 0o700))
		c, _ := l.Start(cfg)
		return c
	}
	return l.Shared(l.entrant.name, cfg)
}

// submitter returns the first node of a mesh of meshnode binaries, or else nil.
func (l *lap) submitter() *cluster.Member {
	if l.mesh == nil || l.mesh.Local() != nil || len(l.mesh.Members) == 0 {
		return nil
	}
	return l.mesh.Members[0]
}

// counters holds what a lap's scripts and nodes have used so far.
type counters struct {
	cpu           float64
	sent, written int64 // by the submitter

	// Only the races on a bare machine have these.
	writtenByAll, flushes int64
}

func (l *lap) counters() counters {
	c := counters{cpu: l.cpu, written: l.written}
	if m := l.submitter(); m != nil {
		st, err := m.Client.Status(l.Context())
		l.Must(err)
		for _, traffic := range st.Traffic {
			c.sent += traffic.SentBytes
		}
		c.cpu += l.mesh.FamilyCPUSeconds()
		c.written += m.Written()
	}
	if l.isBare() {
		c.writtenByAll = l.written + l.writtenElsewhere
		for _, m := range l.mesh.Members {
			c.writtenByAll += m.Written()
		}
		c.flushes, _ = cluster.Flushes(l.Dir)
	}
	return c
}

func (l *lap) isBare() bool { return l.entrant.on == bareNode || l.entrant.on == bareHost }

// awaitJobs waits until all jobs of a node have ended, and returns their number.
func (l *lap) awaitJobs(m *cluster.Member) int {
	jobs, err := cluster.AwaitJobs(l.Context(), m.Client)
	l.Must(err)
	return jobs
}

// recordCosts waits until the entrant's jobs are final, and records what they cost.
func (l *lap) recordCosts(before counters, seconds float64) {
	returned, m := time.Now(), l.submitter()
	if used := l.counters().cpu - before.cpu; used > 0 && l.victim == nil { // a killed node's time is lost
		l.add(cpu, "s", used)
	}
	if m != nil {
		if l.awaitJobs(m) > 0 {
			l.add("Final", "s", seconds+time.Since(returned).Seconds())
		}
		var most int64
		for _, m := range l.mesh.Members {
			most = max(most, cluster.PeakRSS(m.Pid()))
		}
		l.add(peak, "MiB", float64(most)/mib)
	}
	after := l.counters()
	if l.bytes > 0 && after != before {
		l.add(sent, "", float64(after.sent-before.sent)/float64(l.bytes))
		l.add("Written", "", float64(after.written-before.written)/float64(l.bytes))
	}
	if l.isBare() {
		l.add("Disk", "MiB", float64(after.writtenByAll-before.writtenByAll)/mib)
	}
	if before.flushes > 0 {
		l.add("Syncs", "", float64(after.flushes-before.flushes))
	}
}

// await waits until a job is final, and calls watch with each status. With --kill, it kills a node
// other than the submitter when 40 % of the tasks are done.
func (l *lap) await(job protocol.CID, watch func(node.JobStatus)) node.JobStatus {
	st, err := cluster.AwaitFinal(l.Context(), l.mesh.Founder(), job, func(st node.JobStatus) {
		watch(st)
		due := st.Total > 0 && !st.State.Ended() && 10*st.Done >= 4*st.Total
		if l.kill && l.victim == nil && due {
			l.victim = l.mesh.KillNext()
		}
	})
	l.Must(err)
	if l.kill && l.victim == nil {
		l.Fatalf("the job ended before a process was killed; use a larger input")
	}
	return st
}

// timed calls f and returns the seconds that it took.
func timed(f func()) float64 {
	began := time.Now()
	f()
	return time.Since(began).Seconds()
}
