package mesh

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// The targets of an old mesh.
const (
	oldIdleFactor    = 3.0  // times the empty mesh's CPU time
	oldCatchUpFactor = 12.0 // times the small mesh's
)

const (
	keysPerJob       = 10
	jobsPerDeparture = 100
	// historyTime is the most that a job and its share of the rest may take to write.
	historyTime    = 200 * time.Millisecond
	historyWriters = 16

	// A mesh is quiet once all its nodes use less than quietShare of a core for quietTime.
	quietShare = 0.05
	quietTime  = 10 * time.Second
)

// oldMesh is one of the meshes that age compares.
type oldMesh struct {
	*cluster.Cluster
	name string
	jobs int
	live []*cluster.Member
}

// age runs three meshes with histories of different lengths side by side. It measures only CPU time.
func age(t *trial) {
	empty, small, large := t.startOld("empty", 0), t.startOld("small", t.history/10), t.startOld("large", t.history)
	meshes := []*oldMesh{empty, small, large}
	t.Sleep(t.settle)

	before := map[*oldMesh]float64{}
	for _, m := range meshes {
		before[m] = cpuSeconds(m.live...)
	}
	t.Sleep(t.idle)
	for _, m := range meshes {
		t.AddOf(m.name, "an idle node", "CPU s", (cpuSeconds(m.live...)-before[m])/float64(t.nodes))
	}
	const tick = 0.01 // the kernel reports no less
	idleFactor := t.Value(large.name, "an idle node") / max(t.Value(empty.name, "an idle node"), tick)
	t.Add("an idle node, large against empty", "times", idleFactor).AtMost(oldIdleFactor)

	for _, m := range []*oldMesh{small, large} {
		t.AddOf(m.name, "all nodes, for one restart", "CPU s", t.measureRestart(m))
		t.AddOf(m.name, "a new node catches up", "CPU s", t.measureCatchUp(m))
	}
	catchUpFactor := t.Value(large.name, "a new node catches up") / t.Value(small.name, "a new node catches up")
	t.Add("a new node, large against small", "times", catchUpFactor).AtMost(oldCatchUpFactor)
}

// startOld starts a mesh, and gives it some ended jobs, with their share of keys and departed members.
func (t *trial) startOld(name string, jobs int) *oldMesh {
	dir := filepath.Join(t.Dir, name)
	t.Must(os.Mkdir(dir, 0o700))
	c, _ := t.Start(cluster.Config{Nodes: t.nodes, Dir: dir, Slots: 4})
	m := &oldMesh{Cluster: c, name: name, jobs: jobs, live: c.Members[:t.nodes:t.nodes]}

	for range jobs / jobsPerDeparture {
		t.join(m).Kill()
	}
	input := filepath.Join(dir, "input")
	t.Must(os.WriteFile(input, []byte("one line\n"), 0o600))
	t.write(m, jobs, func(ctx context.Context, c *localapi.Client, _ int) error { return runOneJob(ctx, c, input) })
	t.write(m, jobs*keysPerJob, func(ctx context.Context, c *localapi.Client, i int) error {
		_, err := c.KV().Put(ctx, fmt.Sprint("key/", i), []byte("value"))
		return err
	})
	t.awaitQuiet(m)
	return m
}

func runOneJob(ctx context.Context, c *localapi.Client, input string) error {
	job, err := c.Submit(ctx, api.JobSpec{Map: api.ProgramSpec{Kind: protocol.Exec, Command: "cat"}, Inputs: []string{input}}, nil)
	if err != nil {
		return err
	}
	st, err := c.Wait(ctx, job, nil)
	if err == nil && st.State == protocol.StateFailed {
		return fmt.Errorf("job %s failed: %s", job, st.Error)
	}
	return err
}

// write calls do n times, at the nodes in turn.
func (t *trial) write(m *oldMesh, n int, do func(ctx context.Context, c *localapi.Client, i int) error) {
	g, ctx := errgroup.WithContext(t.Context())
	g.SetLimit(historyWriters)
	for i := 0; i < n && ctx.Err() == nil; i++ {
		g.Go(func() error { return do(ctx, m.live[i%len(m.live)].Client, i) })
	}
	t.Must(g.Wait())
	t.Must(t.Context().Err())
}

// join adds a node, and waits until it responds.
func (t *trial) join(m *oldMesh) *cluster.Member {
	member, err := m.Add(t.Context(), m.live[0])
	t.Must(err)
	t.Must(member.Connect(t.Context()))
	return member
}

func (t *trial) measureRestart(m *oldMesh) float64 {
	m.live[0].Kill()
	before := cpuSeconds(m.live[1:]...)
	t.Must(m.Restart(t.Context(), m.live[0]))
	t.awaitQuiet(m)
	return cpuSeconds(m.live...) - before
}

func (t *trial) measureCatchUp(m *oldMesh) float64 {
	newcomer := t.join(m)
	m.live = append(m.live, newcomer)
	t.awaitQuiet(m)
	used := cpuSeconds(newcomer)

	jobs, err := newcomer.Client.Jobs(t.Context())
	t.Must(err)
	if len(jobs) != m.jobs {
		t.Fatalf("the new node of the %s mesh lists %d of %d jobs", m.name, len(jobs), m.jobs)
	}
	return used
}

func (t *trial) awaitQuiet(m *oldMesh) {
	for !t.staysQuiet(func() float64 { return cpuSeconds(m.live...) }, quietShare) {
	}
}

// staysQuiet waits for quietTime, and reports whether a count of CPU seconds grew by less than a share of a core.
func (t *trial) staysQuiet(cpu func() float64, share float64) bool {
	before := cpu()
	t.Sleep(quietTime)
	return cpu()-before < share*quietTime.Seconds()
}

func cpuSeconds(members ...*cluster.Member) (sum float64) {
	for _, m := range members {
		sum += cluster.CPUSeconds(m.Pid())
	}
	return sum
}
