package call_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/tuning"
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// family is a function that submits one delayed child for each of its runs, and then waits.
type family struct {
	parent   *call.Func[int, int]
	child    *call.Func[int, int]
	children chan string    // their IDs
	hosts    chan call.Host // of the parent's runs
}

func newFamily() *family {
	f := &family{child: call.Define("child@1", func(_ context.Context, x int) (int, error) { return x, nil })}
	f.parent = call.Define("parent@1", func(ctx context.Context, x int) (int, error) {
		job, err := f.child.Submit(ctx, call.Node(ctx), x, call.After(5*time.Minute))
		if err != nil {
			return 0, err
		}
		f.children <- job.ID
		f.hosts <- call.Node(ctx)
		return x, nap(ctx, time.Minute)
	})
	return f
}

func (f *family) simulate(t *testing.T, nodes int, test func(*testing.T, context.Context, *testnet.Net)) {
	cfg := testnet.Config{Nodes: nodes, Funcs: call.Funcs(f.parent, f.child)}
	tuning.Of(&cfg).Window = 1
	simulateWith(t, cfg, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		f.children, f.hosts = make(chan string, 100), make(chan call.Host, 100)
		test(t, ctx, net)
	})
}

func (f *family) checkChild(t *testing.T, ctx context.Context, n call.Host, id string, want error) {
	t.Helper()
	if _, err := f.child.Job(n, id).Wait(ctx); !errors.Is(err, want) {
		t.Errorf("the child ends with %v, want %v", err, want)
	}
}

func TestChildrenOutliveCloseAndTimeout(t *testing.T) {
	f := newFamily()
	f.simulate(t, 2, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		must(f.parent.Submit(ctx, net.Node(0), 1, call.Timeout(10*time.Second), call.Tries(1)))(t)
		ofClosed, worker := <-f.children, net.Index((<-f.hosts).ID())
		if err := net.Node(worker).Close(); err != nil {
			t.Fatal(err)
		}
		ofTimeout := <-f.children

		f.checkChild(t, ctx, net.Node(1-worker), ofClosed, nil)
		f.checkChild(t, ctx, net.Node(1-worker), ofTimeout, nil)
	})
}

// TestCancelReachesChildrenOfLostRuns has more nodes than copies, so that some children have no coordinator of their parent.
func TestCancelReachesChildrenOfLostRuns(t *testing.T) {
	f := newFamily()
	f.simulate(t, 6, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		job := must(f.parent.Submit(ctx, net.Node(0), 1))(t)
		var children []string
		for range 3 {
			children = append(children, <-f.children)
			restart(t, ctx, net, net.Index((<-f.hosts).ID()))
		}
		children = append(children, <-f.children)

		if err := f.parent.Job(net.Node(0), job.ID).Cancel(ctx); err != nil {
			t.Fatal(err)
		}
		for _, id := range children {
			f.checkChild(t, ctx, net.Node(0), id, call.ErrCanceled)
		}
	})
}

func TestOnlyCancelingMapCancelsItsJobs(t *testing.T) {
	f := newFamily()
	f.simulate(t, 2, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		mapUntil := func(ctx context.Context) {
			if _, err := f.parent.Map(ctx, net.Node(0), []int{1, 2}); err == nil {
				t.Error("the map has succeeded")
			}
		}
		timed, stop := context.WithTimeout(ctx, 10*time.Second)
		defer stop()
		mapUntil(timed)
		ofTimeout := []string{<-f.children, <-f.children}

		canceled, cancel := context.WithCancel(ctx)
		time.AfterFunc(10*time.Second, cancel)
		mapUntil(canceled)
		for _, id := range ofTimeout {
			f.checkChild(t, ctx, net.Node(0), <-f.children, call.ErrCanceled)
			f.checkChild(t, ctx, net.Node(0), id, nil)
		}
	})
}

// TestStoppingNodeFinishesItsCalls stops the only node with the functions while one parent of each kind runs.
func TestStoppingNodeFinishesItsCalls(t *testing.T) {
	for name, stop := range map[string]func(context.Context, *node.Node) error{
		"Shutdown": func(ctx context.Context, n *node.Node) error { return n.Shutdown(ctx) },
		"Drain": func(ctx context.Context, n *node.Node) error {
			_, err := n.Drain(ctx, node.DrainOptions{}, nil)
			return errors.Join(err, n.Close())
		},
	} {
		t.Run(name, func(t *testing.T) {
			var runs atomic.Int64
			leaf := versioned("leaf@1", 2)
			parent := call.Define("parent@1", func(ctx context.Context, way string) (int, error) {
				runs.Add(1)
				_ = nap(ctx, 5*time.Second)
				return waits[way](ctx, leaf, 21, protocol.Require{})
			})
			cfg := testnet.Config{Nodes: 2, Slots: 4, NodeFuncs: map[int]map[string]node.Func{1: call.Funcs(parent, leaf)}}
			simulateWith(t, cfg, func(t *testing.T, ctx context.Context, net *testnet.Net) {
				n, mapped := net.Node(0), make(chan error, 1)
				var jobs []*call.Job[int]
				for way := range waits {
					jobs = append(jobs, must(parent.Submit(ctx, n, way, call.Tries(1)))(t))
				}
				go func() {
					_, err := parent.Map(ctx, n, []string{"job"}, call.Tries(1))
					mapped <- err
				}()
				waitFor(t, ctx, "all parents run", func() bool { return runs.Load() == 4 })
				must(parent.Submit(ctx, n, "map"))(t)

				if err := errors.Join(stop(ctx, net.Node(1)), <-mapped); err != nil {
					t.Fatal(err)
				}
				for _, job := range jobs {
					if got := must(job.Wait(ctx))(t); got != 42 {
						t.Errorf("got %d", got)
					}
				}
				if runs.Load() != 4 {
					t.Errorf("%d parents have run, of which 4 had begun before the stop", runs.Load())
				}
			})
		})
	}
}

func TestShutdownOfOnlyNode(t *testing.T) {
	var runs tally
	f := call.Define("slow@1", func(ctx context.Context, seconds int) (int, error) {
		runs.add(ctx, seconds)
		return seconds, nap(ctx, time.Duration(seconds)*time.Second)
	})
	simulateWith(t, testnet.Config{Nodes: 1, Slots: 2, Funcs: call.Funcs(f)}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		short, long := must(f.Submit(ctx, net.Node(0), 10))(t), must(f.Submit(ctx, net.Node(0), 100))(t)
		time.Sleep(time.Second)
		limited, cancel := context.WithTimeout(ctx, 30*time.Second)
		defer cancel()
		if err := net.Node(0).Shutdown(limited); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "1 task") {
			t.Errorf("a shutdown that was cut short returns %v", err)
		}
		if err := net.Node(0).Shutdown(ctx); err != nil {
			t.Errorf("a second shutdown returns %v", err)
		}

		restart(t, ctx, net, 0)
		must(f.Job(net.Node(0), short.ID).Wait(ctx))(t)
		must(f.Job(net.Node(0), long.ID).Wait(ctx))(t)
		if runs.runs(10) != 1 || runs.runs(100) != 2 {
			t.Errorf("the short call has run %d times, and the long one %d", runs.runs(10), runs.runs(100))
		}
	})
}

// A submitter that finds a key may commit its job again, on a coordinator that was down when the job started.
func TestRepeatedCommitOnRestartedNodeRunsNothingAgain(t *testing.T) {
	const calls = 4 // so that the restarted node is the first coordinator of some
	var runs tally
	f := call.Define("f@1", func(ctx context.Context, item int) (int, error) { return runs.add(ctx, item), nil })
	simulate(t, 3, []call.Definition{f}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		submitter := core.Of(net.Node(0))
		for item := range calls {
			net.Kill(2)
			time.Sleep(10 * time.Second)
			job := must(f.Submit(ctx, net.Node(0), item, call.Key(fmt.Sprint(item))))(t)
			must(job.Wait(ctx))(t)
			id := must(protocol.ParseCID(job.ID))(t)
			doc := must(submitter.Store.Get(ctx, id))(t)
			q := &protocol.Submit{Manifest: doc}
			q.Sent, _ = submitter.Replicas.Inline(ctx, must(protocol.OpenManifest(doc))(t).Bundle())

			if err := net.Restart(ctx, 2, testnet.KeepDisk); err != nil {
				t.Fatal(err)
			}
			waitFor(t, ctx, "the node has committed the job", func() bool {
				_, err := rpc.Ask(ctx, submitter.Wire, net.Node(2).ID(), protocol.SubmitCall, q, time.Minute)
				return err == nil
			})
			time.Sleep(10 * time.Second)
			if got := runs.runs(item); got != 1 {
				t.Errorf("call %d has run %d times", item, got)
			}
		}
	})
}

func TestWaitOutlastsOutageOfNodeWithoutTheJob(t *testing.T) {
	f := versioned("f@1", 2)
	simulate(t, 5, []call.Definition{f}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		net.Partition([]int{0, 1, 2, 3}, []int{4})
		time.Sleep(20 * time.Second)
		job := must(f.Submit(ctx, net.Node(0), 21))(t)
		if _, err := f.Job(net.Node(4), job.ID).Progress(ctx); !errors.Is(err, api.ErrUnreachable) {
			t.Errorf("a node that is cut off returns %v", err)
		}
		time.AfterFunc(time.Minute, net.Heal)
		if got := must(f.Job(net.Node(4), job.ID).Wait(ctx))(t); got != 42 {
			t.Errorf("got %d", got)
		}
	})
}

func TestMajority(t *testing.T) {
	var runs tally
	f := call.Define("mail@1", func(ctx context.Context, x int) (int, error) { return runs.add(ctx, x), nil })
	cfg := testnet.Config{Nodes: 3, Brisk: true, Funcs: call.Funcs(f)}
	tuning.Of(&cfg).Majority = true
	simulateWith(t, cfg, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		const waiting = 6
		for x := range waiting {
			must(f.Submit(ctx, net.Node(0), x, call.After(30*time.Second)))(t)
		}
		time.Sleep(15 * time.Second) // all three become voters
		net.Partition([]int{0, 1}, []int{2})

		var ids []string
		for x := waiting; x < waiting+2; x++ { // before and after the node has noticed
			key := call.Key(fmt.Sprint(x))
			began := time.Now()
			ids = append(ids, must(f.Submit(ctx, net.Node(0), x, key))(t).ID)
			if took := time.Since(began); took > 5*time.Second {
				t.Errorf("a majority has needed %v to accept a key", took)
			}
			if _, err := f.Submit(ctx, net.Node(2), x, key); !errors.Is(err, api.ErrUnreachable) {
				t.Errorf("a node that is cut off returns %v", err)
			}
		}
		time.Sleep(time.Minute)
		net.Heal()
		time.Sleep(time.Minute)

		for i, id := range ids {
			if got := must(f.Submit(ctx, net.Node(2), 0, call.Key(fmt.Sprint(waiting+i))))(t); got.ID != id {
				t.Errorf("a key has the jobs %s and %s", id, got.ID)
			}
		}
		for x := range waiting + 2 {
			if runs.runs(x) != 1 {
				t.Errorf("call %d has run %d times", x, runs.runs(x))
			}
		}
	})
}

func TestWaitEndsWithItsNode(t *testing.T) {
	f := call.Define("stop@1", func(ctx context.Context, x int) (int, error) {
		if err := call.Node(ctx).(*node.Node).Shutdown(ctx); !errors.Is(err, api.ErrInput) {
			t.Errorf("a shutdown from within a function returns %v", err)
		}
		return 0, call.RetryAfter(time.Hour, errDown)
	})
	simulate(t, 2, []call.Definition{f}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		n := net.Node(0)
		job := must(f.Submit(ctx, n, 1))(t)
		time.AfterFunc(10*time.Second, func() { _ = n.Close() })
		limited, cancel := context.WithTimeout(ctx, 20*time.Second)
		defer cancel()
		if _, err := job.Wait(limited); err == nil || limited.Err() != nil {
			t.Errorf("got %v", err)
		}
	})
}
