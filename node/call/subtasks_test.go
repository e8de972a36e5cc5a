package call_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/node/pool"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// tree is a recursion whose value is the sum of its leaves' numbers.
type tree struct {
	*call.Func[branch, int]
	calls  atomic.Int64
	leaves tally
}

type branch struct{ Height, Number int }

const fanOut = 3

func newTree(leaf func(context.Context, int) error) *tree {
	r := &tree{}
	r.Func = call.Define("tree@1", func(ctx context.Context, b branch) (sum int, err error) {
		r.calls.Add(1)
		if b.Height == 0 {
			r.leaves.add(ctx, 0)
			return b.Number, leaf(ctx, b.Number)
		}
		var children []branch
		for i := range fanOut {
			children = append(children, branch{b.Height - 1, b.Number*fanOut + i})
		}
		values, err := r.Map(ctx, call.Node(ctx), children)
		for _, v := range values {
			sum += v
		}
		return sum, err
	})
	return r
}

func napSecond(ctx context.Context, _ int) error { return nap(ctx, time.Second) }

// A tree of height 5 has these.
const leaves, tasks, leafSum = 243, 364, 243 * 242 / 2

func TestRecursionRunsEachTaskOnce(t *testing.T) {
	r := newTree(napSecond)
	simulate(t, 3, []call.Definition{r}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		began := time.Now()
		if got := must(run(ctx, r.Func, net.Node(0), branch{Height: 5}))(t); got != leafSum {
			t.Errorf("the sum is %d", got)
		}
		took := time.Since(began)
		t.Logf("%d calls for %d tasks in %v", r.calls.Load(), tasks, took)
		if r.calls.Load() > tasks*11/10 || took > leaves/3*time.Second*5/4 {
			t.Error("that is too many, or too slow")
		}
	})
}

func TestAttemptsDoNotMultiply(t *testing.T) {
	var runs tally
	r := newTree(func(ctx context.Context, number int) error {
		if runs.add(ctx, number); number == 0 {
			return errors.New("a bad leaf")
		}
		return nil
	})
	simulate(t, 1, []call.Definition{r}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		_, err := r.Map(ctx, net.Node(0), []branch{{Height: 3}})
		if err == nil || !strings.Contains(err.Error(), "a bad leaf") || runs.runs(0) != 3 {
			t.Errorf("got %v after %d runs of the leaf", err, runs.runs(0))
		}
	})
}

// waits are the ways in which a function can wait for a subtask.
var waits = map[string]func(context.Context, *call.Func[int, int], int, protocol.Require) (int, error){
	"map": func(ctx context.Context, f *call.Func[int, int], item int, r protocol.Require) (int, error) {
		return only(f.Map(ctx, call.Node(ctx), []int{item}, call.Require(r)))
	},
	"job": func(ctx context.Context, f *call.Func[int, int], item int, r protocol.Require) (int, error) {
		return run(ctx, f, call.Node(ctx), item, call.Require(r))
	},
	"pool": func(ctx context.Context, f *call.Func[int, int], item int, r protocol.Require) (int, error) {
		p, err := pool.New[int, int](call.Node(ctx).(*node.Node), f.Name(), pool.Options{Reserve: &r})
		if err != nil {
			return 0, err
		}
		defer p.Close()
		return p.Apply(ctx, item)
	},
}

func only[T any](values []T, err error) (none T, _ error) {
	if err != nil {
		return none, err
	}
	return values[0], nil
}

// TestWaitingJobKeepsNoRoomFromSubtasks queues a job for the GPU of a parent, which then submits its child.
func TestWaitingJobKeepsNoRoomFromSubtasks(t *testing.T) {
	child := versioned("child@1", 2)
	parent := call.Define("parent@1", func(ctx context.Context, x int) (int, error) {
		_ = nap(ctx, 10*time.Second)
		return run(ctx, child, call.Node(ctx), x)
	})
	cfg := testnet.Config{Nodes: 1, Funcs: call.Funcs(parent, child), GPUs: map[int][]protocol.GPU{0: {{ID: "0"}}}}
	simulateWith(t, cfg, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		gpu := call.Require(protocol.Require{MilliGPUs: protocol.WholeGPU})
		first, second := must(parent.Submit(ctx, net.Node(0), 1, gpu))(t), must(parent.Submit(ctx, net.Node(0), 2, gpu))(t)
		if got := must(first.Wait(ctx))(t) + must(second.Wait(ctx))(t); got != 6 {
			t.Errorf("the sum is %d", got)
		}
	})
}

func TestWhichChildJobsEndWithTheirParent(t *testing.T) {
	child := call.Define("child@1", func(ctx context.Context, _ int) (int, error) { return 0, nap(ctx, time.Minute) })
	var ids sync.Map
	parent := call.Define("parent@1", func(ctx context.Context, name string) (int, error) {
		if call.Attempt(ctx) > 1 {
			return 0, nap(ctx, time.Hour)
		}
		for kind, option := range map[string]call.Option{"plain": {}, "keyed": call.Key(name)} {
			job, err := child.Submit(ctx, call.Node(ctx), 0, option)
			if err != nil {
				return 0, err
			}
			ids.Store(name+" "+kind, job.ID)
		}
		if name == "canceled" {
			return 0, nap(ctx, time.Hour)
		}
		if name == "failed" {
			return 0, errors.New("not yet")
		}
		return 0, nil
	})
	simulateWith(t, testnet.Config{Nodes: 1, Slots: 8, Funcs: call.Funcs(parent, child)}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		n := net.Node(0)
		must(run(ctx, parent, n, "ended"))(t)
		for _, name := range []string{"canceled", "failed"} {
			job := must(parent.Submit(ctx, n, name, call.Tries(2)))(t)
			time.Sleep(5 * time.Second)
			if err := job.Cancel(ctx); err != nil {
				t.Fatal(err)
			}
		}
		for name, want := range map[string]error{
			"ended plain": nil, "ended keyed": nil, "canceled plain": call.ErrCanceled, "canceled keyed": nil,
			"failed plain": call.ErrCanceled, "failed keyed": nil,
		} {
			id, _ := ids.Load(name)
			if _, err := child.Job(n, id.(string)).Wait(ctx); !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", name, err, want)
			}
		}
	})
}

func TestCancelingReachesCallsOfOpenPool(t *testing.T) {
	var running atomic.Int64
	f := call.Define("endless@1", func(ctx context.Context, _ int) (int, error) {
		running.Add(1)
		defer running.Add(-1)
		return 0, nap(ctx, time.Hour)
	})
	simulate(t, 2, []call.Definition{f}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		p := must(pool.New[int, int](net.Node(0), f.Name(), pool.Options{}))(t)
		defer p.Close()
		for range 5 {
			calling, cancel := context.WithCancel(ctx)
			p.MapAsync(calling, upTo(4))
			waitFor(t, ctx, "both nodes work", func() bool { return running.Load() == 2 })
			cancel()
			waitFor(t, ctx, "the calls have stopped", func() bool { return running.Load() == 0 })
		}
	})
}
