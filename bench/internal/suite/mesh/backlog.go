package mesh

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/suite"
	"github.com/meshnode/meshnode/node/call"
)

// The targets of a backlog of 100,000 calls.
const (
	waitingHeap   = 0.3 // kB for each call, on each node
	endedHeap     = 0.1
	backlogIdle   = 4.0 // percent of a core, for all nodes
	restartCPU    = 3.0 // seconds, for all nodes
	backlogFactor = 1.3 // times the CPU time of a call in the small backlog
)

const (
	smallBacklog   = 1000 // calls, unless the large backlog has fewer
	warmUpCalls    = 50
	backlogClients = 32
	// backlogTime is the most that a call may take, from its submission to its value.
	backlogTime = 100 * time.Millisecond
	// backlogWaits covers the waits for a quiet mesh.
	backlogWaits = 4 * maxCalmWait
	// gateTimeout limits a call's wait at the gate. The default would fail calls while a million are submitted.
	gateTimeout = 7 * 24 * time.Hour
	// idBytes is the size of a record in the file of IDs.
	idBytes          = 96
	progressInterval = 10 * time.Second
	maxCalmWait      = 5 * time.Minute
)

// backlogMesh is a mesh whose nodes each have a process, so that the heap, the CPU time and the resident set
// of a process are those of one node. The first node shares this process with the caller.
type backlogMesh struct {
	*trial
	gate *gate
	// ids holds the IDs of the current backlog. In memory, they would count as the first node's.
	ids *os.File
	// emptyShare is the share of a core that the mesh uses without jobs.
	emptyShare float64
	peaks      []int64 // resident bytes by node, including those of its earlier processes
}

// cost is what the mesh has used for some calls.
type cost struct{ seconds, cpuMillisPerCall, messagesPerCall float64 }

// backlog submits calls while all slots are blocked, and then works them off. A small backlog comes first, for comparison.
func backlog(t *trial) {
	b := startBacklog(t)
	small := min(smallBacklog, t.calls)
	smallSubmit := b.measure(b.submit, small, b.linger)
	smallWork := b.measure(b.workOff, small, b.awaitEmpty)
	b.order(closeGate)
	b.record("small backlog, submit", smallSubmit)
	b.record("small backlog, work off", smallWork)
	before := b.order(readHeap)

	submit := b.measure(b.submit, t.calls, b.linger)
	b.record("submit", submit)
	waitingShare := b.idleShare()
	b.add("waiting: idle mesh", "% of a core", 100*waitingShare).AtMost(backlogIdle)
	b.recordHeap("waiting", before, waitingHeap)
	b.recordDisk("waiting")
	b.restart("waiting", waitingShare)

	work := b.measure(b.workOff, t.calls, b.awaitEmpty)
	b.order(closeGate)
	b.record("work off", work)
	b.add("work off: CPU, large against small", "times", work.cpuMillisPerCall/smallWork.cpuMillisPerCall).AtMost(backlogFactor)
	whole := (submit.cpuMillisPerCall + work.cpuMillisPerCall) / (smallSubmit.cpuMillisPerCall + smallWork.cpuMillisPerCall)
	b.add("submit and work off: CPU, large against small", "times", whole).AtMost(backlogFactor)

	b.recordHeap("ended", before, endedHeap)
	b.recordDisk("ended")
	restarted := b.restart("ended", b.emptyShare)
	if again := t.ask(restarted, readEntered); again > 0 {
		t.Fatalf("%d ended calls started again after the restart", again)
	}
	b.notePeaks()
	for i, peak := range b.peaks {
		b.add(fmt.Sprint("peak resident set, node ", i), "MiB", float64(peak)/mib)
	}
}

// startBacklog starts the mesh, and runs a few calls so that no later figure includes what only the first call costs.
func startBacklog(t *trial) *backlogMesh {
	ids, err := os.Create(filepath.Join(t.Dir, "ids"))
	t.Must(err)
	t.Cleanup(ids.Close)
	b := &backlogMesh{trial: t, gate: newGate(), ids: ids, peaks: make([]int64, t.nodes)}
	t.mesh, _ = t.Start(cluster.Config{Nodes: t.nodes, Slots: 2, Program: b.gate.program()})

	b.submit(warmUpCalls)
	b.workOff(warmUpCalls)
	b.order(closeGate)
	t.Sleep(t.settle)
	b.emptyShare = b.idleShare()
	b.add("empty: idle mesh", "% of a core", 100*b.emptyShare)
	return b
}

// order sends an order to all nodes, and returns their replies.
func (b *backlogMesh) order(o order) []int64 {
	replies := []int64{b.gate.obey(o)}
	for _, m := range b.mesh.Members {
		replies = append(replies, b.ask(m, o))
	}
	return replies
}

func (b *backlogMesh) submit(calls int) {
	b.each("submitted", calls, func(ctx context.Context, i int) error {
		job, err := b.gate.f.Submit(ctx, b.mesh.Local(), i, call.Timeout(gateTimeout))
		if err != nil {
			return err
		}
		_, err = b.ids.WriteAt(fmt.Appendf(nil, "%-*s", idBytes, job.ID), int64(i)*idBytes)
		return err
	})
}

// workOff opens the gates, and checks the values in the order of submission.
func (b *backlogMesh) workOff(calls int) {
	b.order(openGate)
	b.each("checked", calls, func(ctx context.Context, i int) error {
		id := make([]byte, idBytes)
		if _, err := b.ids.ReadAt(id, int64(i)*idBytes); err != nil {
			return err
		}
		got, err := b.gate.f.Job(b.mesh.Local(), string(bytes.TrimSpace(id))).Wait(ctx)
		if err == nil && got != answer(i) {
			return fmt.Errorf("its value is %d, not %d", got, answer(i))
		}
		return err
	})
}

// each calls do with the numbers below n, and logs its progress. The first error ends the trial.
func (b *backlogMesh) each(verb string, n int, do func(ctx context.Context, i int) error) {
	g, ctx := errgroup.WithContext(b.Context())
	var next atomic.Int64
	for range backlogClients {
		g.Go(func() error {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				if err := do(ctx, i); err != nil {
					return fmt.Errorf("call %d of %d was not %s: %w", i, n, verb, err)
				}
			}
			return nil
		})
	}

	ended := make(chan error)
	go func() { ended <- g.Wait() }()
	for tick := time.Tick(progressInterval); ; {
		select {
		case err := <-ended:
			b.Must(err)
			return
		case <-tick:
			b.Logf("%s %d of %d calls", verb, max(0, next.Load()-backlogClients), n)
		}
	}
}

// measure returns the cost of a step. Its CPU time includes the work that the nodes do during the wait after it, such
// as archiving. It excludes what an empty mesh would use meanwhile, which would inflate the calls of a small backlog.
func (b *backlogMesh) measure(step func(calls int), calls int, wait func()) cost {
	messages := b.sentMessages()
	cpu := b.mesh.CPUSeconds()
	began := time.Now()
	step(calls)
	ended := time.Now()
	wait()

	cpu = b.mesh.CPUSeconds() - cpu - b.emptyShare*time.Since(ended).Seconds()
	messages = b.sentMessages() - messages
	return cost{ended.Sub(began).Seconds(), 1000 * cpu / float64(calls), float64(messages) / float64(calls)}
}

// linger waits for a fixed time, because the idle cost of waiting calls is not known yet.
func (b *backlogMesh) linger() { b.Sleep(quietTime) }

// awaitEmpty waits until the mesh is about as quiet as it was without jobs.
func (b *backlogMesh) awaitEmpty() { b.awaitCalm(b.emptyShare) }

// awaitCalm waits until the mesh uses little more than a share of a core. A mesh that stays busy misses a
// target, and the trial goes on.
func (b *backlogMesh) awaitCalm(share float64) {
	for began := time.Now(); !b.staysQuiet(b.mesh.CPUSeconds, share+quietShare); {
		if time.Since(began) > maxCalmWait {
			b.add("gave up waiting for a quiet mesh after", "s", time.Since(began).Seconds()).AtMost(0)
			return
		}
		b.Logf("waiting until the mesh is quiet")
	}
}

func (b *backlogMesh) sentMessages() (sum int64) {
	statuses, err := b.mesh.Statuses(b.Context())
	b.Must(err)
	for _, st := range statuses {
		for _, n := range st.Sent {
			sum += n
		}
	}
	return sum
}

// idleShare returns the share of a core that the mesh uses during --idle.
func (b *backlogMesh) idleShare() float64 {
	before := b.mesh.CPUSeconds()
	b.Sleep(b.idle)
	return (b.mesh.CPUSeconds() - before) / b.idle.Seconds()
}

// restart kills the last node and starts it again. It records the CPU time until the mesh is back at its idle share.
func (b *backlogMesh) restart(phase string, idleShare float64) *cluster.Member {
	b.notePeaks()
	m := b.mesh.Members[len(b.mesh.Members)-1]
	others := b.mesh.CPUSeconds() - cpuSeconds(m)
	m.Kill()
	began := time.Now()
	b.Must(b.mesh.Restart(b.Context(), m))
	b.add(phase+": restart, until the node responds", "s", time.Since(began).Seconds())

	b.Must(b.mesh.AwaitMesh(b.Context()))
	b.awaitCalm(idleShare)
	b.add(phase+": restart, that node", "CPU s", cpuSeconds(m))
	b.add(phase+": restart, all nodes", "CPU s", b.mesh.CPUSeconds()-others).AtMost(restartCPU)
	return m
}

func (b *backlogMesh) notePeaks() {
	b.peaks[0] = cluster.PeakRSS(os.Getpid())
	for i, m := range b.mesh.Members {
		b.peaks[i+1] = max(b.peaks[i+1], cluster.PeakRSS(m.Pid()))
	}
}

// add records a figure and logs it, because a long trial may fail before its report.
func (b *backlogMesh) add(name, unit string, value float64) *suite.Figure {
	b.Logf("%s: %.3f %s", name, value, unit)
	return b.Add(name, unit, value)
}

func (b *backlogMesh) record(step string, c cost) {
	b.add(step+": time", "s", c.seconds)
	b.add(step+": CPU of a call", "ms", c.cpuMillisPerCall)
	b.add(step+": messages of a call", "", c.messagesPerCall)
}

// recordHeap records the growth of each node's heap for each call.
func (b *backlogMesh) recordHeap(phase string, before []int64, target float64) {
	for i, heap := range b.order(readHeap) {
		perCall := float64(heap-before[i]) / float64(b.calls)
		b.add(fmt.Sprintf("%s: heap of a call, node %d", phase, i), "kB", perCall/1000).AtMost(target)
	}
}

func (b *backlogMesh) recordDisk(phase string) {
	statuses, err := b.mesh.Statuses(b.Context())
	b.Must(err)
	for i, st := range statuses {
		used, err := cluster.DiskUsage(st.Dir)
		b.Must(err)
		b.add(fmt.Sprintf("%s: disk, node %d", phase, i), "MiB", float64(used)/mib)
	}
}
