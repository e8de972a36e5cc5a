//go:build e2e

package testnet_test

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

const napTime = 2 * time.Second

// nappers is a mesh whose tasks and items take napTime, and return their numbers.
type nappers struct {
	mu      sync.Mutex
	workers map[int]bool
}

func (s *nappers) config(nodes, regions int) testnet.Config {
	s.workers = map[int]bool{}
	cfg := testnet.Config{Nodes: nodes, Regions: regions, NodeFuncs: map[int]map[string]node.Func{}}
	for at := range nodes {
		nap := func(ctx context.Context, i int) (int, error) {
			s.mu.Lock()
			s.workers[at] = true
			s.mu.Unlock()
			lifetime.Sleep(ctx, napTime)
			return i, ctx.Err()
		}
		cfg.NodeFuncs[at] = map[string]node.Func{
			"item@1": node.MapFunc(nap),
			"task@1": func(ctx context.Context, _ io.Reader, out, _ io.Writer) error {
				i, err := nap(ctx, node.Of(ctx).Index)
				fmt.Fprintln(out, i)
				return err
			},
		}
	}
	return cfg
}

// takeWorkers counts the nodes that have worked since the last call.
func (s *nappers) takeWorkers() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer clear(s.workers)
	return len(s.workers)
}

// napRunners run some tasks from a node, and check the result.
var napRunners = map[string]func(ctx context.Context, n *node.Node, tasks int) error{
	"job": napInJob,
	"map": func(ctx context.Context, n *node.Node, tasks int) error {
		items := make([]int, tasks)
		for i := range items {
			items[i] = i
		}
		values, err := node.Map[int, int](ctx, n, "item@1", items)
		if err != nil || !slices.Equal(values, items) {
			return fmt.Errorf("the map gives %v, %v", values, err)
		}
		return nil
	},
}

func napInJob(ctx context.Context, n *node.Node, tasks int) error {
	stage := node.StageSpec{Name: "nap", Tasks: tasks, Steps: []node.ProgramSpec{{Kind: protocol.Func, Func: "task@1"}}}
	job, err := n.Submit(ctx, node.JobSpec{Stages: []node.StageSpec{stage}}, nil)
	if err != nil {
		return err
	}
	if st, err := n.Wait(ctx, job, nil); err != nil || st.State != protocol.StateFinal {
		return fmt.Errorf("the job is %s: %v", st.State, err)
	}

	var got, want strings.Builder
	for i := range tasks {
		fmt.Fprintln(&want, i)
	}
	if _, err := n.Result(ctx, job, &got); err != nil || got.String() != want.String() {
		return fmt.Errorf("the result is %q, %v", &got, err)
	}
	return nil
}

func TestWorkBorrowsEveryIdleNode(t *testing.T) {
	t.Parallel()
	const nodes, regions = 30, 6
	var s nappers
	simulate(t, s.config(nodes, regions), func(t *testing.T, net *testnet.Net) {
		for _, latency := range []time.Duration{time.Millisecond, 100 * time.Millisecond} {
			for a := range nodes {
				for b := range nodes {
					if a%regions != b%regions {
						net.SlowLink(a, b, testnet.Link{Latency: latency})
					}
				}
			}
			for kind, run := range napRunners {
				time.Sleep(15 * time.Second)
				began := time.Now()
				noError(t, run(t.Context(), net.Node(0), 6*nodes))
				workers := s.takeWorkers()
				t.Logf("with a latency of %v, a %s takes %v on %d nodes", latency, kind, time.Since(began), workers)
				if workers < nodes {
					t.Errorf("with a latency of %v, a %s uses %d of %d nodes", latency, kind, workers, nodes)
				}
			}
		}
	})
}

func TestWideJobUsesFullRegion(t *testing.T) {
	needs.Time(t, "it simulates 256 nodes")
	const nodes = 256
	var s nappers
	simulate(t, s.config(nodes, 1), func(t *testing.T, net *testnet.Net) {
		time.Sleep(15 * time.Second)
		began := time.Now()
		noError(t, napInJob(t.Context(), net.Node(0), 4*nodes))
		t.Logf("the job takes %v", time.Since(began))
		if workers := s.takeWorkers(); workers < nodes {
			t.Errorf("the job uses %d of %d nodes", workers, nodes)
		}
	})
}

func TestBorrowedWorkSurvivesLosses(t *testing.T) {
	t.Parallel()
	for kind := range napRunners {
		t.Run(kind, func(t *testing.T) { checkBorrowedWork(t, kind, 25) })
	}
}

func TestWideBorrowedWorkSurvivesLosses(t *testing.T) {
	needs.Time(t, "it simulates 250 nodes")
	checkBorrowedWork(t, "job", 250)
}

// checkBorrowedWork runs work on five regions. One of them then runs a job of its own, a fifth of the nodes die, and
// another region is cut off.
func checkBorrowedWork(t *testing.T, kind string, nodes int) {
	const regions, lender, cutOff = 5, 1, 2
	var s nappers
	simulate(t, s.config(nodes, regions), func(t *testing.T, net *testnet.Net) {
		time.Sleep(15 * time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		ended := make(chan error, 1)
		go func() { ended <- napRunners[kind](ctx, net.Node(0), 10*nodes) }()
		time.Sleep(2 * napTime)
		if workers := s.takeWorkers(); workers < nodes*9/10 {
			t.Errorf("%d of %d nodes work", workers, nodes)
		}

		rounds, tasks := 3, 3*nodes/regions
		if kind == "map" { // its calls take turns with tasks
			rounds, tasks = 1, 1
		}
		began := time.Now()
		noError(t, napInJob(ctx, net.Node(lender), tasks))
		if waited := time.Since(began) - time.Duration(rounds)*napTime; waited > napTime+napTime/4 {
			t.Errorf("a region's own job has waited for %v", waited)
		}

		var near, far []int
		for i := range nodes {
			if i/regions%5 == 4 { // a fifth of each region
				net.Kill(i)
			}
			if i%regions == cutOff {
				far = append(far, i)
			} else {
				near = append(near, i)
			}
		}
		net.Partition(near, far)
		noError(t, <-ended)
		t.Logf("the %s ends %v after the losses", kind, time.Since(began))
	})
}
