package call_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

func versioned(name string, factor int) *call.Func[int, int] {
	return call.Define(name, func(ctx context.Context, x int) (int, error) { return factor * x, nap(ctx, 10*time.Second) })
}

func TestCallSurvivesRestartOfEveryNode(t *testing.T) {
	double := versioned("scale@1", 2)
	simulate(t, 3, []call.Definition{double}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		id := must(double.Submit(ctx, net.Node(0), 21))(t).ID
		time.Sleep(time.Second)
		for i := range 3 {
			net.PowerOff(i)
		}
		for i := range 3 {
			restart(t, ctx, net, i)
		}
		if got, err := double.Job(net.Node(2), id).Wait(ctx); got != 42 || err != nil {
			t.Errorf("got %d, %v", got, err)
		}
	})
}

func TestKey(t *testing.T) {
	var runs tally
	f := call.Define("once@1", func(ctx context.Context, text string) (int, error) { return runs.add(ctx, len(text)), nil })
	other := call.Define("other@1", func(context.Context, string) (int, error) { return 0, nil })
	simulate(t, 4, []call.Definition{f, other}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		for _, item := range []string{"small", strings.Repeat("large", 100_000)} {
			key, ids := call.Key(item[:5]), make([]string, 8)
			var all sync.WaitGroup
			for i := range ids {
				all.Go(func() {
					if job, err := f.Submit(ctx, net.Node(i%4), item, key); err != nil {
						t.Error(err)
					} else {
						ids[i] = job.ID
					}
				})
			}
			all.Wait()
			if len(slices.Compact(slices.Clone(ids))) != 1 {
				t.Fatalf("one key has made the jobs %v", ids)
			}
			must(f.Job(net.Node(3), ids[0]).Wait(ctx))(t)
			if got := must(run(ctx, f, net.Node(1), item, key))(t); got != 1 || runs.runs(len(item)) != 1 {
				t.Errorf("the value is from run %d of %d", got, runs.runs(len(item)))
			}
			if must(other.Submit(ctx, net.Node(0), item, key))(t).ID == ids[0] {
				t.Error("two functions share a key")
			}

			must(net.Node(0).RemoveJob(ctx, must(protocol.ParseCID(ids[0]))(t)))(t)
			if got := must(run(ctx, f, net.Node(2), item, key))(t); got != 2 {
				t.Errorf("after the removal, the value is from run %d", got)
			}
		}
	})
}

func TestFailedSubmitNamesJobThatMayRun(t *testing.T) {
	double := versioned("scale@1", 2)
	simulate(t, 3, []call.Definition{double}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		must(run(ctx, double, net.Node(0), 1))(t) // the nodes then know each other's capabilities
		net.Hang(1)
		net.Hang(2)
		brief, cancel := context.WithTimeout(ctx, 1500*time.Millisecond) // node 0 is asked by then, whatever its rank
		defer cancel()
		_, err := double.Submit(brief, net.Node(0), 21)
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("got %v, want a timeout", err)
		}
		named := regexp.MustCompile(`job (\w+) (was cancelled|may still run|has started)`).FindStringSubmatch(err.Error())
		if named == nil {
			t.Fatalf("the error names no job: %v", err)
		}

		net.Resume(1)
		net.Resume(2)
		got, err := double.Job(net.Node(0), named[1]).Wait(ctx)
		isTruthful := got == 42 && err == nil
		if named[2] == "was cancelled" {
			isTruthful = errors.Is(err, call.ErrCanceled)
		}
		if !isTruthful {
			t.Errorf("the job that %s returns %d, %v", named[2], got, err)
		}
	})
}

// The waits begin one after another, so that the outage meets one at each step, such as the read of the value.
func TestWaitOutlastsOutageAtAnyStep(t *testing.T) {
	double := call.Define("double@1", func(_ context.Context, x int) (int, error) { return 2 * x, nil })
	simulate(t, 5, []call.Definition{double}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		var ids []string
		for i := range 40 {
			job := must(double.Submit(ctx, net.Node(1), i))(t)
			must(job.Wait(ctx))(t)
			ids = append(ids, job.ID)
		}
		for other := 1; other < 5; other++ {
			net.SlowLink(0, other, testnet.Link{Latency: 50 * time.Millisecond})
		}

		var all sync.WaitGroup
		for i, id := range ids {
			all.Go(func() {
				got, err := double.Job(net.Node(0), id).Wait(ctx)
				if i >= len(ids)-8 && errors.Is(err, api.ErrUnknownJob) { // the node has had no time to learn that the ID is a job's
					return
				}
				if got != 2*i || err != nil {
					t.Errorf("call %d returns %d, %v", i, got, err)
				}
			})
			time.Sleep(25 * time.Millisecond)
		}
		net.Partition([]int{0}, []int{1, 2, 3, 4})
		time.Sleep(time.Minute)
		net.Heal()
		all.Wait()
	})
}

func TestAfter(t *testing.T) {
	now := call.Define("now@1", func(context.Context, int) (time.Time, error) { return time.Now(), nil })
	simulate(t, 3, []call.Definition{now}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		const delay = 5 * time.Minute
		began := time.Now()
		id := must(now.Submit(ctx, net.Node(0), 0, call.After(delay)))(t).ID
		net.Kill(0)
		time.Sleep(time.Minute)

		job := now.Job(net.Node(1), id)
		if p := must(job.Progress(ctx))(t); p.State != protocol.StatePending || !strings.Contains(p.Waiting, "waits until") {
			t.Errorf("before its time, the job is %+v", p)
		}
		if waited := must(job.Wait(ctx))(t).Sub(began); waited < delay || waited > delay+5*time.Second {
			t.Errorf("it began after %v", waited)
		}
	})
}

func TestPriority(t *testing.T) {
	var started atomic.Int64
	place := call.Define("place@1", func(ctx context.Context, _ int) (int64, error) { return started.Add(1), nap(ctx, 5*time.Second) })
	simulate(t, 1, []call.Definition{place}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		for i := range 6 {
			must(place.Submit(ctx, net.Node(0), i))(t)
		}
		if got := must(run(ctx, place, net.Node(0), 6, call.Priority(5)))(t); got > 3 {
			t.Errorf("the urgent call was number %d", got)
		}
	})
}

func TestChildInheritsPriority(t *testing.T) {
	leaf := call.Define("leaf@1", func(context.Context, int) (int, error) { return 0, nil })
	submitLeaf := func(ctx context.Context, own []int) (string, error) {
		var options []call.Option
		for _, p := range own {
			options = append(options, call.Priority(p))
		}
		job, err := leaf.Submit(ctx, call.Node(ctx), 0, options...)
		if err != nil {
			return "", err
		}
		return job.ID, nil
	}
	parent := call.Define("parent@1", submitLeaf)
	mapper := call.Define("mapper@1", func(ctx context.Context, own []int) (string, error) {
		ids, err := parent.Map(ctx, call.Node(ctx), [][]int{own})
		return strings.Join(ids, ""), err
	})

	simulate(t, 1, []call.Definition{leaf, parent, mapper}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		for i, c := range []struct {
			f    *call.Func[[]int, string]
			own  []int
			want int
		}{{parent, nil, 7}, {parent, []int{0}, 0}, {parent, []int{-2}, -2}, {mapper, nil, 7}} {
			id := must(protocol.ParseCID(must(run(ctx, c.f, net.Node(0), c.own, call.Priority(7)))(t)))(t)
			if got := must(net.Node(0).JobStatus(ctx, id))(t).Policy.Priority; got != c.want {
				t.Errorf("case %d: the child has the priority %d, want %d", i, got, c.want)
			}
		}
	})
}

func TestProgressCancelAndRetry(t *testing.T) {
	var stopped atomic.Bool
	v1 := call.Define("work@1", func(ctx context.Context, _ string) (int, error) {
		call.Logger(ctx).Info("starting", "attempt", call.Attempt(ctx))
		call.Report(ctx, 3, 10)
		defer stopped.Store(true)
		return 0, nap(ctx, time.Hour)
	})
	v2 := call.Define("work@2", func(_ context.Context, text string) (int, error) { return len(text), nil })
	simulate(t, 3, []call.Definition{v1, v2}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		for _, item := range []string{"small", strings.Repeat("large", 100_000)} {
			stopped.Store(false)
			key := call.Key(item[:5])
			job := v2.Job(net.Node(1), must(v1.Submit(ctx, net.Node(0), item, key))(t).ID)
			waitFor(t, ctx, "the job has its progress", func() bool {
				return must(job.Progress(ctx))(t) == call.Progress{State: protocol.StateRunning, Done: 3, Total: 10}
			})
			if _, err := job.Retry(ctx); !errors.Is(err, api.ErrNotFinished) {
				t.Errorf("retrying an open job: %v", err)
			}

			if err := job.Cancel(ctx); err != nil {
				t.Fatal(err)
			}
			if _, err := job.Wait(ctx); !errors.Is(err, call.ErrCanceled) || !errors.Is(err, api.ErrJobFailed) {
				t.Errorf("waiting for a canceled job: %v", err)
			}
			waitFor(t, ctx, "the function has stopped", stopped.Load)
			waitFor(t, ctx, "the job has its log", func() bool { return strings.Contains(logOf(ctx, net.Node(2), job.ID), "msg=starting attempt=1") })

			retry := must(job.Retry(ctx))(t)
			if got := must(retry.Wait(ctx))(t); got != len(item) {
				t.Errorf("the retry gives %d", got)
			}
			if must(job.Retry(ctx))(t).ID != retry.ID || must(v1.Submit(ctx, net.Node(2), item, key))(t).ID != retry.ID {
				t.Error("the retry has not taken over the key")
			}
			if _, err := retry.Retry(ctx); !errors.Is(err, api.ErrEnded) {
				t.Errorf("retrying a success: %v", err)
			}
		}
	})
}

func logOf(ctx context.Context, n *node.Node, id string) string {
	var log strings.Builder
	job, _ := protocol.ParseCID(id)
	_ = n.Logs(ctx, job, func(e node.LogEntry) error {
		log.WriteString(e.Log)
		return nil
	})
	return log.String()
}

func TestRefusals(t *testing.T) {
	f, other, absent := versioned("f@1", 1), versioned("other@1", 1), versioned("absent@1", 1)
	simulate(t, 1, []call.Definition{f, other}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		n := net.Node(0)
		errOf := func(_ any, err error) error { return err }
		ofOther := must(other.Submit(ctx, n, 0))(t).ID
		for _, tt := range []struct {
			err, want error
			text      string
		}{
			{errOf(f.Submit(ctx, n, 0, call.Tries(0))), api.ErrInput, "Tries must be from 1"},
			{errOf(f.Submit(ctx, n, 0, call.Priority(101))), api.ErrInput, "from -100 to 100, not 101"},
			{errOf(f.Submit(ctx, n, 0, call.Key(""))), api.ErrInput, "Key must have"},
			{errOf(f.Submit(ctx, n, 0, call.After(math.MaxInt64))), api.ErrInput, "at most 352 days"},
			{errOf(f.Submit(ctx, n, 0, call.Partial())), api.ErrInput, "Submit does not take the option Partial"},
			{errOf(f.Map(ctx, n, nil, call.Key("k"))), api.ErrInput, "Map does not take the option Key"},
			{errOf(f.Submit(ctx, call.Node(ctx), 0)), api.ErrInput, "the node is nil"},
			{errOf(absent.Submit(ctx, n, 0)), api.ErrNoCapableNode, "absent@1"},
			{errOf(absent.Submit(ctx, n, 0, call.Key("k"))), api.ErrNoCapableNode, "absent@1"},
			{errOf(absent.Map(ctx, n, []int{0})), api.ErrNoCapableNode, "absent@1"},
			{errOf(f.Job(n, "nonsense").Wait(ctx)), api.ErrInput, "nonsense"},
			{errOf(f.Job(n, protocol.JobID(nil).String()).Wait(ctx)), api.ErrUnknownJob, ""},
			{f.Job(n, ofOther).Cancel(ctx), api.ErrUnknownJob, "is not a call of f"},
			{errOf(call.Ref[int]{}.GetFrom(ctx, n)), api.ErrInput, "not a reference"},
			{errOf(call.Ref[int]{}.Get(ctx)), api.ErrInput, "use GetFrom"},
		} {
			if !errors.Is(tt.err, tt.want) || !strings.Contains(tt.err.Error(), tt.text) {
				t.Errorf("got %v, want %v with %q", tt.err, tt.want, tt.text)
			}
		}
	})
}

// counted counts how often it is decoded.
type counted struct{ Data []byte }

var decodings atomic.Int64

func (c counted) MarshalBinary() ([]byte, error) { return c.Data, nil }

func (c *counted) UnmarshalBinary(data []byte) error {
	decodings.Add(1)
	c.Data = bytes.Clone(data)
	return nil
}

func TestRefIsFetchedOncePerNode(t *testing.T) {
	size := call.Define("size@1", func(ctx context.Context, r call.Ref[counted]) (int, error) {
		model, err := r.Get(ctx)
		return len(model.Data), cmp.Or(err, nap(ctx, time.Second))
	})
	simulateWith(t, testnet.Config{Nodes: 5, Slots: 2, Funcs: call.Funcs(size)}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		ref := must(call.Put(ctx, net.Node(0), counted{bytes.Repeat([]byte("model"), 1<<18)}))(t)
		net.Kill(0)
		decodings.Store(0)

		got := must(size.Map(ctx, net.Node(1), slices.Repeat([]call.Ref[counted]{ref}, 40)))(t)
		if !slices.Equal(got, slices.Repeat([]int{5 << 18}, 40)) || decodings.Load() != 4 {
			t.Errorf("got %v, after %d decodings on 4 nodes", got, decodings.Load())
		}
	})
}

// TestRetryReturnsOnlyItsOwnJob retries a job whose key has gone to another.
func TestRetryReturnsOnlyItsOwnJob(t *testing.T) {
	v1 := call.Define("f@1", func(context.Context, int) (int, error) { return 0, call.Permanent(errors.New("no")) })
	v2 := versioned("f@2", 2)
	simulate(t, 1, []call.Definition{v1, v2}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		n := net.Node(0)
		failed := func(job *call.Job[int]) *call.Job[int] {
			if _, err := job.Wait(ctx); !errors.As(err, new(*call.Error)) {
				t.Fatalf("waiting: %v", err)
			}
			return job
		}
		checkRefused := func(job, holder *call.Job[int]) {
			if _, err := job.Retry(ctx); !errors.Is(err, api.ErrInput) || !strings.Contains(err.Error(), holder.ID) {
				t.Errorf("retrying: %v, want an error that names %s", err, holder.ID)
			}
		}

		first := failed(must(v1.Submit(ctx, n, 0, call.Key("k")))(t))
		second := failed(must(first.Retry(ctx))(t))
		checkRefused(v2.Job(n, first.ID), second)
		checkRefused(first, must(second.Retry(ctx))(t))
	})
}

func TestTimeoutIsAnErrorOfTheCall(t *testing.T) {
	f := call.Define("f@1", func(ctx context.Context, _ int) (int, error) { return 0, nap(ctx, time.Hour) })
	simulate(t, 1, []call.Definition{f}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		_, err := must(f.Submit(ctx, net.Node(0), 0, call.Timeout(time.Second)))(t).Wait(ctx)
		var failed *call.Error
		if !errors.As(err, &failed) || !strings.Contains(failed.Text, "limit of 1s") {
			t.Errorf("waiting: %v", err)
		}
	})
}
