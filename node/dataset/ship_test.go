//go:build e2e

package dataset

import (
	"bytes"
	"errors"
	"fmt"
	"log"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

var (
	// mixed has a zip, a sort, side inputs, a join that spills, and functions that print.
	mixed = Define("test-mixed", func(f *Flow, _ string) Set[Pair[int, float64]] {
		calls := f.Counter("calls")
		small := Cache(ReduceByKey(Generate(f, 3, func(partition int, emit func(Pair[int, float64])) {
			calls.Add(1)
			if os.Getenv("TEST_PRINT") != "" {
				fmt.Print("a line without an end")
			}
			for i := range 30_000 {
				emit(PairOf(i, math.Sqrt(float64(i+partition))))
			}
		}), func(a, b float64) float64 { return a + b }, Partitions(2)))
		large := Generate(f, 1, func(_ int, emit func(Pair[int, []byte])) {
			for i := range 2 * spillBytes >> 16 {
				emit(PairOf(7, bytes.Repeat([]byte{byte(i)}, 1<<16)))
			}
		})
		spilled := MapValues(Join(small, large), func(v Joined[float64, []byte]) float64 { return v.Left / float64(1+int(v.Right[9])) })
		zipped := MapValuesWith(Join(small, small), Collect(small), func(v Joined[float64, float64], all []Pair[int, float64]) float64 {
			return v.Left * v.Right / float64(len(all))
		})
		return SortBy(Union(spilled, zipped), func(p Pair[int, float64]) float64 { return p.Value })
	})
	// misbehaving does what its argument says in each of several tasks.
	misbehaving = Define("test-misbehaving", func(f *Flow, how string) Set[int] {
		return Generate(f, 6, func(_ int, emit func(int)) {
			switch how, path, _ := strings.Cut(how, " "); how {
			case "exit":
				os.Exit(0)
			case "crash":
				go panic("in another goroutine")
				select {}
			case "hang":
				time.Sleep(time.Hour)
			case "grow":
				held := bytes.Repeat([]byte{1}, 256<<20)
				time.Sleep(time.Hour)
				emit(len(held))
			case "die-once":
				if os.Mkdir(path, 0o700) == nil {
					_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
					select {}
				}
			case "read":
				if _, err := os.ReadFile(path); err != nil {
					panic(err)
				}
			}
			emit(os.Getpid())
		})
	})
)

func collect[A, T any](t *testing.T, p *Pipeline[A, T], mesh *Mesh, arg A) (*Result[T], []T) {
	t.Helper()
	result, err := p.RunOn(t.Context(), mesh, arg)
	if err != nil {
		t.Fatal(err)
	}
	all, err := result.Collect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return result, all
}

// TestShipped runs pipelines on nodes that have not registered them.
func TestShipped(t *testing.T) {
	needs.NotShort(t, "the test starts nodes")
	labels := map[int][]string{1: {"second"}}
	testnet.Run(t, testnet.Config{Nodes: 2, AllowExec: true, Labels: labels}, func(t *testing.T, net *testnet.Net) {
		mesh := connect(t, net.Node(0))
		t.Run("results", func(t *testing.T) { exercise(t, mesh, Embedded(net.Node(1))) })
		t.Run("same as in-process", func(t *testing.T) { checkMixed(t, mesh) })
		t.Run("failures", func(t *testing.T) { checkFailures(t, mesh) })
		t.Run("workers are reused", func(t *testing.T) {
			_, pids := collect(t, misbehaving, mesh, "")
			if slices.Sort(pids); len(pids) != 6 || len(slices.Compact(pids)) > 2 {
				t.Errorf("two slots used the processes %v", pids)
			}
		})
		t.Run("a node cannot start it", func(t *testing.T) { checkLeftOut(t, mesh, net.Node(1)) })
	})
}

func checkMixed(t *testing.T, mesh *Mesh) {
	result, got := collect(t, mixed.With(func(s *node.JobSpec) { s.Env = []string{"TEST_PRINT=1"} }), mesh, "")
	want := try(t, nil, func(f *Flow) Set[Pair[int, float64]] { return mixed.In(f, "") }).all
	if len(want) != 30_256 || !slices.Equal(got, want) {
		t.Errorf("the %d elements differ from the %d that this process computes", len(got), len(want))
	}
	if counters, err := result.Counters(t.Context()); err != nil || counters["calls"] != 3 {
		t.Errorf("the counters are %v, %v", counters, err)
	}
	printed := map[string]bool{}
	err := mesh.jobs.Logs(t.Context(), result.Job, func(e node.LogEntry) error {
		if strings.Count(e.Log, "a line without an end\n") == 1 {
			printed[e.Task] = true
		}
		return nil
	})
	if err != nil || len(printed) != 3 {
		t.Errorf("the printed line is in the logs of %v, %v", printed, err)
	}
}

func checkFailures(t *testing.T, mesh *Mesh) {
	for _, c := range []struct {
		how    string
		limits node.JobSpec
		want   string
	}{
		{"exit", node.JobSpec{}, "the program exited before it had finished its task"},
		{"crash", node.JobSpec{}, "the program crashed: panic: in another goroutine"},
		{"hang", node.JobSpec{Timeout: 100 * time.Millisecond}, "time limit of 100ms"},
		{"grow", node.JobSpec{Memory: 128 << 20}, "more memory than its limit of 128 MiB"},
	} {
		if c.limits.Memory > 0 && runtime.GOOS != "linux" {
			t.Log("the memory limit is not checked, because only Linux measures memory")
			continue
		}
		limited := misbehaving.With(func(s *node.JobSpec) { s.Timeout, s.Memory = c.limits.Timeout, c.limits.Memory })
		_, err := limited.RunOn(t.Context(), mesh, c.how)
		mustSay(t, err, node.ErrJobFailed, c.want)
	}
	marker := filepath.Join(t.TempDir(), "died")
	if _, all := collect(t, misbehaving, mesh, "die-once "+marker); len(all) != 6 {
		t.Errorf("after a worker was killed, the result is %v", all)
	}
	if _, err := os.Stat(marker); err != nil {
		t.Errorf("no worker was killed: %v", err)
	}
}

func checkLeftOut(t *testing.T, mesh *Mesh, bad *node.Node) {
	var warnings bytes.Buffer
	defer log.SetOutput(log.Writer())
	log.SetOutput(&warnings)
	dir, err := sandbox.Resolve(bad.Status().Dir)
	if err != nil {
		t.Fatal(err)
	}
	broken := func(labels ...string) *Pipeline[string, int] {
		return misbehaving.With(func(s *node.JobSpec) { s.Env, s.Require.Labels = []string{brokenVar + "=" + dir}, labels })
	}
	_, err = broken("second").RunOn(t.Context(), mesh, "")
	mustSay(t, err, node.ErrJobFailed, "no node can run the job", "cannot start on this node", "libgone.so")

	for runs := 0; runs < 2 || warnings.Len() == 0; runs++ { // the good node may take all tasks
		if _, all := collect(t, broken(), mesh, ""); len(all) != 6 || runs == 20 {
			t.Fatalf("run %d gave %v, with the warnings %q", runs, all, &warnings)
		}
	}
	if text := warnings.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, bad.Status().Name) || !strings.Contains(text, "libgone.so") {
		t.Errorf("the warnings are %q", text)
	}
}

func TestShippedIntoSandbox(t *testing.T) {
	needs.NotShort(t, "the test starts a node")
	layers, err := sandbox.Probe()
	if err != nil {
		needs.NotRun(t, "%v", err)
	}
	n, err := node.Start(t.Context(), node.Config{Dir: t.TempDir(), Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Sandbox: &node.Sandbox{}, Testing: true})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	checkMixed(t, Embedded(n))
	private := filepath.Join(t.TempDir(), "private")
	if err := os.WriteFile(private, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	_, err = misbehaving.Run(t.Context(), n, "read "+private)
	if layers.Namespaces {
		mustSay(t, err, node.ErrJobFailed, private+": no such file")
	} else {
		mustSay(t, err, node.ErrJobFailed, private+": permission denied")
	}
}

// TestReplacedExecutable checks that a rebuild does not change the code that a running program ships.
func TestReplacedExecutable(t *testing.T) {
	path := filepath.Join(t.TempDir(), "program")
	if err := os.WriteFile(path, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := errors.Join(os.Remove(path), os.WriteFile(path, []byte("new"), 0o600)); err != nil {
		t.Fatal(err)
	}
	shipped, release, err := (&executable{file: f}).path()
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	if content, err := os.ReadFile(shipped); err != nil || string(content) != "old" {
		t.Errorf("it ships %q, %v", content, err)
	}
}
