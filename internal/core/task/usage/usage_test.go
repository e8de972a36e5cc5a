package usage

import (
	"context"
	"math"
	"os"
	"os/exec"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/task/gpu"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/protocol"
)

var origin = time.Unix(1e9, 0)

func second(n int) time.Time { return origin.Add(time.Duration(n) * time.Second) }

func near(a, b float64) bool { return math.Abs(a-b) < 1e-6 }

// cpuSeconds returns the processor time that a series describes.
func cpuSeconds(s api.UsageSeries) (sum float64) {
	for i, p := range s.Points {
		from, to := interval(s, i)
		sum += p.CPU * to.Sub(from).Seconds()
	}
	return sum
}

func TestSeriesStaysBounded(t *testing.T) {
	var s Series
	for n := 0; n < 3*int(MaxSpan.Seconds()); n += 7 {
		s.Add(second(n), second(n+7), api.UsagePoint{CPU: 3})
		if n%7000 != 0 {
			continue
		}
		got := s.Means()
		whole := second(n+7).Sub(origin) <= MaxSpan
		covered := got.End.Sub(got.Start)
		if len(got.Points) > MaxPoints || got.Start.Equal(origin) != whole || !whole && covered <= MaxSpan-MaxStep {
			t.Fatalf("after %d s, %d points cover %v", n, len(got.Points), covered)
		}
		if !near(cpuSeconds(got), 3*covered.Seconds()) {
			t.Fatalf("after %d s, %v have %v s of processor time", n, covered, cpuSeconds(got))
		}
	}
	later := s.end.Add(MaxSpan)
	s.Add(later, later.Add(Interval), api.UsagePoint{CPU: 1})
	if got := s.Means(); got.Step != Interval || len(got.Points) != 1 {
		t.Errorf("after a long pause, the series is %+v", got)
	}
}

func TestSum(t *testing.T) {
	history := func(from, to int, running bool) History {
		var s Series
		s.Add(second(from), second(to), api.UsagePoint{CPU: 1})
		return History{UsageSeries: s.Means(), Running: running}
	}
	const longAgo = -1e6
	for name, c := range map[string]struct {
		histories []History
		from, to  int
		cpu       float64
	}{
		"different steps":           {[]History{history(0, 1000, false), history(501, 504, false)}, 0, 1000, 1003},
		"one has not reported yet":  {[]History{history(0, 9, true), history(0, 10, true)}, 0, 9, 18},
		"one has ended":             {[]History{history(0, 3, false), history(1, 10, true)}, 0, 10, 12},
		"one is too old":            {[]History{history(longAgo, longAgo+5, false), history(0, 10, false)}, 0, 10, 10},
		"one has not been measured": {[]History{{Running: true}, history(0, 10, false)}, 0, 10, 10},
	} {
		got := Sum(c.histories)
		if !got.Start.Equal(second(c.from)) || !got.End.Equal(second(c.to)) || !near(cpuSeconds(got), c.cpu) {
			t.Errorf("%s: %v s of processor time from %v to %v", name, cpuSeconds(got), got.Start.Sub(origin), got.End.Sub(origin))
		}
	}
	if got := Sum(nil); got.Points == nil || len(got.Points) > 0 {
		t.Errorf("the sum of nothing is %+v", got)
	}
}

func newRecorder(t *testing.T) *Recorder {
	t.Helper()
	group := lifetime.NewGroup()
	t.Cleanup(group.Wait) // without Stop, because the goroutine must end with the last program
	r := NewRecorder(group)
	if r == nil {
		needs.NotRun(t, "this system has no /proc")
	}
	return r
}

func TestRecorderChargesEachJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, began := newRecorder(t), time.Now()
		var reads, queries atomic.Int32
		r.readTree = func(int) (tree, bool) { // each subprocess keeps half a processor busy
			reads.Add(1)
			return tree{descendants: reading{cpu: time.Hour + time.Since(began)/2, memory: 100}}, true
		}
		r.readGPUs = func(context.Context) map[string]gpu.Load {
			queries.Add(1)
			return map[string]gpu.Load{"0": {Busy: 0.75, Memory: 8}, "1": {Busy: 1}}
		}
		short, training := protocol.NewCID(protocol.CodecRaw, []byte("a")), protocol.NewCID(protocol.CodecRaw, []byte("b"))
		for range 100 {
			w := r.Watch(Program{Job: short})
			w.Begin(1)
			time.Sleep(30 * time.Millisecond)
			w.End()
		}
		if reads.Load() > 2 || queries.Load() > 0 {
			t.Errorf("short programs caused %d reads and %d queries", reads.Load(), queries.Load())
		}

		for pid := 1; pid <= 2; pid++ {
			w := r.Watch(Program{Job: training, GPUs: []string{"0"}})
			w.Begin(pid)
			defer w.End()
		}
		time.Sleep(6 * time.Second)
		if h, _ := r.History(short); h.Running || h.GPUs || !near(cpuSeconds(h.UsageSeries), 1.5) {
			t.Errorf("the short programs have %+v", h)
		}
		h, _ := r.History(training)
		want := api.UsagePoint{CPU: 1, Memory: 200, GPU: 0.75, GPUMemory: 8}
		if !h.Running || !h.GPUs || len(h.Points) != 3 || h.Points[1] != want {
			t.Errorf("two programs on one GPU have %+v", h)
		}
	})
}

func TestReadTreeCountsEndedAndRunningProcesses(t *testing.T) {
	newRecorder(t)
	before, _ := readTree(os.Getpid())
	if err := exec.Command("sh", "-c", "i=0; while [ $i -lt 50000 ]; do i=$((i+1)); done").Run(); err != nil {
		t.Fatal(err)
	}
	sleeper := exec.Command("sleep", "600")
	if err := sleeper.Start(); err != nil {
		t.Fatal(err)
	}
	defer sleeper.Wait()
	defer sleeper.Process.Kill()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var after tree
	if !lifetime.Poll(ctx, time.Millisecond, func() bool {
		after, _ = readTree(os.Getpid())
		return after.descendants.cpu > before.descendants.cpu && after.descendants.memory > before.descendants.memory
	}) {
		t.Errorf("got %+v after %+v", after, before)
	}
}
