package mesh

import (
	"context"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// The targets of the cases width and traffic.
const (
	wideJobSeconds = 11.0 // simRounds tasks of simTask would ideally take 8
	trafficGrowth  = 1.3  // of the bytes for each task, if the mesh doubles
	tinyJobMB      = 0.2
)

const (
	// calmAfter is how long a new mesh needs until it sends only what an idle one does.
	calmAfter = 5 * time.Minute
	// aftermath is how long after a job its traffic is counted.
	aftermath = 2 * time.Second
)

// sleepers returns a mesh whose nodes have a function for jobs and one for maps. Both take simTask and return their
// number.
func sleepers() testnet.Config {
	return testnet.Config{Funcs: map[string]node.Func{
		"task@1": func(ctx context.Context, _ io.Reader, out, _ io.Writer) error {
			fmt.Fprintln(out, node.Of(ctx).Index)
			return cluster.Sleep(ctx, simTask)
		},
		"item@1": node.MapFunc(func(ctx context.Context, i int) (int, error) { return i, cluster.Sleep(ctx, simTask) }),
	}}
}

// width measures a job and a map with simRounds tasks for each node of all regions.
func width(t *trial) {
	t.simulate(sleepers(), func(ctx context.Context, net *testnet.Net) error {
		time.Sleep(t.settle)
		began := time.Now()
		workers, err := runSleepers(ctx, net.Node(0), simRounds*t.nodes)
		if err != nil {
			return err
		}
		t.Add("a job", "virtual s", time.Since(began).Seconds()).AtMost(wideJobSeconds)
		t.Count("nodes that worked for it", workers)

		time.Sleep(t.settle)
		items := make([]int, simRounds*t.nodes)
		for i := range items {
			items[i] = i
		}
		began = time.Now()
		values, err := node.Map[int, int](ctx, net.Node(0), "item@1", items)
		if err != nil || !slices.Equal(values, items) {
			return fmt.Errorf("the map has returned other values than its items, or failed: %v", err)
		}
		t.Add("a map", "virtual s", time.Since(began).Seconds()).AtMost(wideJobSeconds)
		return nil
	})
}

// traffic counts the bytes that all nodes send, including their background traffic.
func traffic(t *trial) {
	nodes, dir := t.nodes, t.Dir
	var perTask []float64
	for _, t.nodes = range []int{nodes / 2, nodes} {
		t.Dir = filepath.Join(dir, fmt.Sprint(t.nodes))
		t.simulate(sleepers(), func(ctx context.Context, net *testnet.Net) error {
			time.Sleep(calmAfter)
			if t.nodes == nodes {
				tiny, err := t.countBytes(ctx, net, 1)
				if err != nil {
					return err
				}
				t.Add("a job of one task", "MB", tiny/1e6).AtMost(tinyJobMB)
			}

			wide, err := t.countBytes(ctx, net, simRounds*t.nodes)
			perTask = append(perTask, wide/float64(simRounds*t.nodes))
			t.Add(fmt.Sprintf("each task on %d nodes", t.nodes), "bytes", perTask[len(perTask)-1])
			return err
		})
	}
	t.Dir = dir
	if len(perTask) == 2 {
		t.Add("growth of the bytes for each task", "", perTask[1]/perTask[0]).AtMost(trafficGrowth)
	}
}

// countBytes runs a job, and returns the bytes sent until its aftermath has ended. It records the main protocols.
func (t *trial) countBytes(ctx context.Context, net *testnet.Net, tasks int) (total float64, err error) {
	before := sentBytes(net)
	if _, err := runSleepers(ctx, net.Node(0), tasks); err != nil {
		return 0, err
	}
	time.Sleep(aftermath)

	sent := sentBytes(net)
	for id := range sent {
		sent[id] -= before[id]
		total += sent[id]
	}
	for _, id := range slices.Sorted(maps.Keys(sent)) {
		if sent[id] >= total/20 {
			t.Add(fmt.Sprintf("%d tasks on %d nodes: %s", tasks, t.nodes, id), "kB", sent[id]/1e3)
		}
	}
	return total, nil
}

func sentBytes(net *testnet.Net) map[string]float64 {
	sent := map[string]float64{}
	for i := range net.Len() {
		for id, traffic := range net.Node(i).Status().Traffic {
			sent[id] += float64(traffic.SentBytes)
		}
	}
	return sent
}

// runSleepers runs a job, checks its result, and returns the number of its workers.
func runSleepers(ctx context.Context, n *node.Node, tasks int) (workers int, err error) {
	stage := node.StageSpec{Name: "sleep", Tasks: tasks, Steps: []node.ProgramSpec{{Kind: protocol.Func, Func: "task@1"}}}
	id, err := n.Submit(ctx, node.JobSpec{Stages: []node.StageSpec{stage}}, nil)
	if err != nil {
		return 0, err
	}
	st, err := cluster.AwaitFinal(ctx, n, id, nil)
	if err != nil {
		return 0, err
	}

	var got, want strings.Builder
	if _, err := n.Result(ctx, id, &got); err != nil {
		return 0, err
	}
	for i := range tasks {
		fmt.Fprintln(&want, i)
	}
	if got.String() != want.String() {
		return 0, fmt.Errorf("the result of job %s is wrong", id)
	}
	return len(st.Workers), nil
}
