package mesh

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/squares"
	"github.com/meshnode/meshnode/testnet"
)

const (
	// spin keeps a core busy for about half a second and prints its input.
	spin = `while read k; do i=0; while [ $i -lt 500000 ]; do i=$((i+1)); done; echo $k; done`
	// minSpinTime is a lower bound for the time that spin takes on any CPU.
	minSpinTime = 150 * time.Millisecond
	// maxSpins limits the number of tasks.
	maxSpins = 50_000
	// slotSampleInterval is the time between two samples of slot usage.
	slotSampleInterval = 5 * time.Second

	// simTask is the length of a task of the simulated job.
	simTask = 2 * time.Second
	// simRounds is how many times the job would fill all slots of its region.
	simRounds = 4
	// maxOverloadDelay is the longest delay of an overloaded node's input. Tasks yield to the node,
	// so its goroutines wait only for each other and for other processes on the machine.
	maxOverloadDelay = 100 * time.Millisecond
)

// busy saturates every node with tasks and counts false suspicions and false deaths. No node
// actually fails.
func busy(t *trial) {
	t.start(cluster.Config{})
	ctx, first := t.Context(), t.mesh.Members[0].Client
	tasks := min(maxSpins, int(t.busy/minSpinTime)*runtime.NumCPU()+t.nodes)
	job, err := squares.New(filepath.Join(t.Dir, "busy"), squares.Input{Tasks: tasks}, spin)
	t.Must(err)
	before := t.views(t.mesh.Members)
	id, err := first.Submit(ctx, job.Spec, nil)
	t.Must(err)
	began, running, slots := time.Now(), 0, 0
	for i := 0; i == 0 || time.Since(began) < t.busy; i++ { // sample the nodes in turn
		t.Sleep(min(slotSampleInterval, t.busy-time.Since(began)))
		st, err := t.mesh.Members[i%t.nodes].Client.Status(ctx)
		t.Must(err)
		running, slots = running+min(st.Running, st.Slots), slots+st.Slots
	}
	hours, suspected, died := time.Since(began).Hours()*float64(t.nodes), 0, 0
	for i, v := range t.views(t.mesh.Members) {
		for id, p := range v.peers {
			was := before[i].peers[id]
			suspected, died = suspected+p.Suspected-was.Suspected, died+p.Died-was.Died
		}
	}
	st, err := first.JobStatus(ctx, id)
	t.Must(err)
	t.Must(first.Cancel(ctx, id))
	t.Add("slots in use, mean", "%", 100*float64(running)/float64(slots))
	t.Count("tasks done", st.Done)
	t.Count("false deaths", died).AtMost(0)
	t.Add("false deaths per node-hour", "", float64(died)/hours)
	t.Count("false suspicions", suspected)
	t.Add("false suspicions per node-hour", "", float64(suspected)/hours)
	if running == 0 || st.State.Ended() {
		t.Fatalf("the nodes were not busy: %d of %d sampled slots were in use, and the job is %s", running, slots, st.State)
	}
}

// simulate starts a mesh in virtual time and calls f with it. f runs in another goroutine, so it must
// not end the trial.
func (t *trial) simulate(cfg testnet.Config, f func(ctx context.Context, net *testnet.Net) error) {
	real := time.Now()
	defer testnet.SpareGC(t.nodes)()
	t.Error(testnet.InVirtualTime(func() error {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		cfg.Nodes, cfg.Regions, cfg.Dir, cfg.Simulated = t.nodes, t.regions, t.Dir, true
		began := time.Now()
		net, err := testnet.Start(ctx, cfg)
		if err != nil {
			return err
		}
		if t.within > 0 {
			t.Add("all know all after", "virtual s", time.Since(began).Seconds()).AtMost(t.within)
		}
		return errors.Join(f(ctx, net), net.Close())
	}))
	t.Add("took", "real s", time.Since(real).Seconds())
	if used, err := cluster.ReadUsage(os.Getpid()); err == nil {
		t.Add("memory of the process", "MiB", float64(used.RSS)/mib)
	}
}

// simulated runs a large mesh, and a job that is too large for its region. Nodes in other regions wait
// for the job and read its result.
func simulated(t *trial) {
	lengths := slices.Repeat([]time.Duration{simTask}, simRounds*t.nodes/t.regions)
	job, err := squares.New(filepath.Join(t.Dir, "input"), squares.Input{Lengths: lengths, Line: 2 * squares.LineBytes}, "")
	t.Must(err)
	job.Spec.Mode = "" // the default
	t.simulate(testnet.Config{Funcs: squares.Funcs(cluster.Sleep)}, func(ctx context.Context, net *testnet.Net) error {
		t.recordConns(localViews(net))
		began := time.Now()
		id, err := net.Node(0).Submit(ctx, job.Spec, nil)
		if err != nil {
			return err
		}
		st, err := cluster.AwaitFinal(ctx, net.Node(1), id, nil)
		if err != nil {
			return err
		}
		t.Add("job of another region ended after", "virtual s", time.Since(began).Seconds())
		regions := map[string]bool{}
		for worker := range st.Workers {
			regions[net.Region(net.Index(worker))] = true
		}
		t.Count("regions that worked for it", len(regions))
		err = job.Verify(ctx, net.Node(net.Len()-1), id)
		t.recordConns(localViews(net))
		t.Add("nodes given up by mistake", "", cluster.CountEvents(net, 0, testnet.SawDead)).AtMost(0)
		return err
	})
}

// overloaded runs an idle mesh in which every node's input is delayed. The nodes probe as often as
// they would on separate machines.
func overloaded(t *trial) {
	t.simulate(testnet.Config{Brisk: true}, func(_ context.Context, net *testnet.Net) error {
		for i := range net.Len() {
			net.SlowCPU(i, maxOverloadDelay)
		}
		time.Sleep(t.overload)
		hours := t.overload.Hours() * float64(net.Len())
		t.Add("nodes given up by mistake", "a node-hour", cluster.CountEvents(net, 0, testnet.SawDead)/hours).AtMost(0)
		t.Add("nodes suspected by mistake", "a node-hour", cluster.CountEvents(net, 0, testnet.SawSuspect)/hours)
		for i, s := range net.States() {
			if len(s.Gone) > 0 {
				return fmt.Errorf("at the end, node %d considers %d of %d nodes dead", i, len(s.Gone), net.Len())
			}
		}
		return nil
	})
}
