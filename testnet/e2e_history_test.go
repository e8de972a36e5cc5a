//go:build e2e

package testnet_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"io"
	"io/fs"
	mathrand "math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/tuning"
	checker "github.com/meshnode/meshnode/internal/testkit/drawn/history"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

var (
	historyFirst = flag.Uint64("history.first", 0, "the first seed of TestNothingContradictsAnAnswer")
	historySeeds = flag.Uint64("history.seeds", 3, "the number of its seeds")
	historyCalls = flag.Int("history.calls", 4, "the calls that it submits before each fault")
)

// trial is a mesh whose calls and scripts give another result in each run.
type trial struct {
	t    *testing.T
	net  *testnet.Net
	rng  *mathrand.Rand
	draw *call.Func[int, string]

	history checker.History
	jobs    []protocol.CID
	files   []string
	unread  []protocol.CID // the jobs of which no client has had a result
	scripts int
	asleep  []int // the suspended nodes, which answer no client
}

func randomShell(ctx context.Context, _ int, command string, stdout io.Writer) int {
	takes, _ := time.ParseDuration(command)
	_, _ = io.WriteString(stdout, strings.Repeat(rand.Text(), protocol.MaxInline/16)) // too long for a receipt
	lifetime.Sleep(ctx, takes)
	return 0
}

// TestNothingContradictsAnAnswer reads results and files between random faults, and again when all nodes have met.
func TestNothingContradictsAnAnswer(t *testing.T) {
	t.Parallel()
	for seed := *historyFirst; seed < *historyFirst+*historySeeds; seed++ {
		nodes, onlyStops := []int{2, 3, 5}[seed%3], seed%4 == 3
		t.Run(fmt.Sprintf("seed %d with %d nodes", seed, nodes), func(t *testing.T) {
			tr := &trial{rng: mathrand.New(mathrand.NewPCG(seed, 0))}
			tr.draw = call.Define("draw@1", func(ctx context.Context, millis int) (string, error) {
				lifetime.Sleep(ctx, time.Duration(millis)*time.Millisecond)
				return rand.Text(), ctx.Err()
			})
			cfg := testnet.Config{Nodes: nodes, Slots: 8, Funcs: call.Funcs(tr.draw), AllowExec: true, Shell: randomShell, Brisk: true}
			tuning.Of(&cfg).LosesUnflushed = true
			simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
				tr.t, tr.net = t, net
				tr.play(onlyStops)
			})
		})
	}
}

func (tr *trial) play(onlyStops bool) {
	for range 10 {
		tr.submit()
		time.Sleep([]time.Duration{0, 300 * time.Millisecond, 3 * time.Second}[tr.rng.IntN(3)])
		tr.readFinished()
		undo := tr.disturb(onlyStops)
		time.Sleep([]time.Duration{time.Second, 15 * time.Second, 100 * time.Second}[tr.rng.IntN(3)])
		tr.readFinished()
		undo()
	}

	for _, i := range tr.rng.Perm(tr.net.Len()) {
		tr.start(i)
	}
	converge(tr.t, tr.net)
	for _, job := range tr.unread {
		awaitEnd(tr.t, tr.net.Node(0), job)
	}
	time.Sleep(time.Minute) // for the comparison of the catalogs
	tr.readAll()

	conflicts := tr.history.Conflicts()
	if onlyStops && len(conflicts) > 0 {
		tr.t.Errorf("clean stops have caused conflicts: %v", conflicts)
	}
	tr.settleConflicts(conflicts)
	noError(tr.t, tr.history.Check())
	tr.t.Logf("%d calls, %d scripts, %d files, %d conflicts", len(tr.jobs)-tr.scripts, tr.scripts, len(tr.files), len(conflicts))
}

// submit adds calls, a script and a file on a live node. Those that are refused promise nothing.
func (tr *trial) submit() {
	alive := tr.net.Alive()
	if len(alive) == 0 {
		return
	}
	at := alive[tr.rng.IntN(len(alive))]
	n := tr.net.Node(at)
	ctx, cancel := context.WithTimeout(tr.t.Context(), time.Minute)
	defer cancel()
	before := len(tr.jobs)

	for range *historyCalls {
		delay := []time.Duration{0, 0, time.Second, 10 * time.Second}[tr.rng.IntN(4)]
		if job, err := tr.draw.Submit(ctx, n, tr.rng.IntN(300), call.After(delay)); err == nil {
			id, err := protocol.ParseCID(job.ID)
			noError(tr.t, err)
			tr.jobs = append(tr.jobs, id)
		}
	}
	if job, err := n.Submit(ctx, scriptJob(tr.t, fmt.Sprint(tr.rng.IntN(8000), "ms")), nil); err == nil {
		tr.jobs = append(tr.jobs, job)
		tr.scripts++
	}
	tr.unread = append(tr.unread, tr.jobs[before:]...)

	name, content := rand.Text(), rand.Text()
	if _, err := n.Tree().Write(ctx, node.FileInfo{Path: "/" + name}, strings.NewReader(content)); err == nil {
		tr.files = append(tr.files, name)
		tr.history.Told(name, clientOn(at), content)
	}
}

func clientOn(node int) string { return fmt.Sprint("the client on node ", node) }

// disturb causes a fault, or starts a node. The result ends the faults that last for only one step.
func (tr *trial) disturb(onlyStops bool) (undo func()) {
	net, order := tr.net, tr.rng.Perm(tr.net.Len())
	i, kind := order[0], tr.rng.IntN(6)
	tr.t.Logf("%s: the nodes %v are running, and the fault is %d for %v", time.Now().Format(time.TimeOnly), net.Alive(), kind, order)
	switch {
	case !slices.Contains(net.Alive(), i):
		tr.start(i)
	case onlyStops || kind == 0:
		ctx, cancel := context.WithTimeout(tr.t.Context(), time.Minute)
		defer cancel()
		noError(tr.t, net.Node(i).Shutdown(ctx))
		net.Kill(i)
	case kind == 1:
		net.Kill(i)
	case kind == 2:
		net.PowerOff(i)
	case kind == 3: // the whole room loses power, and some nodes return first
		for _, j := range order {
			net.PowerOff(j)
		}
		for _, j := range order[:1+tr.rng.IntN(len(order))] {
			tr.start(j)
		}
	case kind == 4:
		net.Suspend(i)
		tr.asleep = []int{i}
		return func() {
			tr.asleep = nil
			net.Resume(i)
		}
	default:
		cut := 1 + tr.rng.IntN(len(order)-1)
		net.Partition(order[:cut], order[cut:])
		return net.Heal
	}
	return func() {}
}

func (tr *trial) start(i int) {
	if !slices.Contains(tr.net.Alive(), i) {
		noError(tr.t, tr.net.Restart(tr.t.Context(), i, testnet.KeepDisk))
	}
}

// readFinished records what each live node says at once about the jobs that had no result yet.
func (tr *trial) readFinished() {
	wasRead := make([]bool, len(tr.unread))
	fanout.Each(len(tr.unread), tr.unread, func(at int, job protocol.CID) {
		for _, i := range without(tr.net, tr.asleep...) {
			ctx, cancel := context.WithTimeout(tr.t.Context(), 200*time.Millisecond)
			if st, err := tr.net.Node(i).Wait(ctx, job, nil); err == nil && tr.record(ctx, i, st) == nil {
				wasRead[at] = true
			}
			cancel()
		}
	})

	var unread []protocol.CID
	for at, job := range tr.unread {
		if !wasRead[at] {
			unread = append(unread, job)
		}
	}
	tr.unread = unread
}

// record adds the result of a job that has ended to the history, or its conflict.
func (tr *trial) record(ctx context.Context, on int, st node.JobStatus) error {
	roots := []protocol.CID{st.Root}
	if len(st.Conflict) > 0 {
		roots = nil
		for _, s := range st.Conflict {
			roots = append(roots, s.Root)
		}
	} else if st.State != protocol.StateFinal || st.CommandsFailed > 0 {
		return fmt.Errorf("job %s is %s: %s", st.Job, st.State, st.Error)
	}

	var values []string
	for _, root := range roots {
		var result bytes.Buffer
		if err := tr.net.Node(on).Cat(ctx, root, &result); err != nil {
			return fmt.Errorf("job %s: %w", st.Job, err)
		}
		values = append(values, result.String())
	}
	if len(st.Conflict) > 0 {
		tr.history.Conflict(st.Job.String(), clientOn(on), values)
	} else {
		tr.history.Told(st.Job.String(), clientOn(on), values[0])
	}
	return nil
}

// readAll records every job and file on some node, and fails if one is lost.
func (tr *trial) readAll() {
	for _, job := range tr.jobs {
		i := tr.rng.IntN(tr.net.Len())
		noError(tr.t, tr.record(tr.t.Context(), i, awaitEnd(tr.t, tr.net.Node(i), job)))
	}
	for _, name := range tr.files {
		i := tr.rng.IntN(tr.net.Len())
		content, err := fs.ReadFile(tr.net.Node(i).Tree().FS(tr.t.Context()), name)
		noError(tr.t, err)
		tr.history.Told(name, clientOn(i), string(content))
	}
}

// settleConflicts chooses a result of each job, and reads that on all nodes.
func (tr *trial) settleConflicts(jobs []string) {
	ctx, n := tr.t.Context(), tr.net.Node(0)
	for _, name := range jobs {
		job, err := protocol.ParseCID(name)
		noError(tr.t, err)
		successes := awaitEnd(tr.t, n, job).Conflict
		if len(successes) == 0 {
			tr.t.Fatalf("the conflict of job %s has ended without a choice", job)
		}

		root := successes[tr.rng.IntN(len(successes))].Root
		var value bytes.Buffer
		noError(tr.t, n.Cat(ctx, root, &value))
		noError(tr.t, n.Choose(ctx, job, root))
		tr.history.Chose(name, value.String())
		for _, i := range tr.net.Alive() {
			st := awaitEnd(tr.t, tr.net.Node(i), job)
			if st.Root != root {
				tr.t.Errorf("after the choice, node %d has %+v", i, st)
			}
			noError(tr.t, tr.record(ctx, i, st))
		}
	}
}
