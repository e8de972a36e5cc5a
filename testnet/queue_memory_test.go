package testnet_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// TestQueuedTasksTakeLittle queues many tasks on three nodes. It is not parallel, because it
// measures the memory of the process.
func TestQueuedTasksTakeLittle(t *testing.T) {
	needs.NoRace(t, raceDetector, "the detector pads small allocations, so the heap is larger than a real node's")
	t.Run("40,000", func(t *testing.T) { queued(t, 5_000) })
	t.Run("a million", func(t *testing.T) {
		needs.Time(t, "a million tasks are split and stored")
		queued(t, 125_000)
	})
}

// queued submits eight jobs with the given number of tasks each to one node.
func queued(t *testing.T, tasks int) {
	t.Helper()
	const jobs, nodes, most = 8, 3, 100 // most is in bytes per task and node
	wait := func(ctx context.Context, _ io.Reader, _, _ io.Writer) error {
		<-ctx.Done()
		return ctx.Err()
	}
	net, err := testnet.Start(t.Context(), testnet.Config{Nodes: nodes, Funcs: map[string]node.Func{"wait": wait}})
	if err != nil {
		t.Fatal(err)
	}
	defer net.Close()
	before := inUse()
	for i := range jobs {
		path := filepath.Join(t.TempDir(), fmt.Sprint("input", i))
		if err := os.WriteFile(path, []byte(strings.Repeat(fmt.Sprintf("line %02d\n", i), tasks)), 0o600); err != nil {
			t.Fatal(err)
		}
		spec := node.JobSpec{Map: node.ProgramSpec{Kind: protocol.Func, Func: "wait"}, Inputs: []string{path}, Split: int64(len("line 00\n"))}
		if _, err := net.Node(0).Submit(t.Context(), spec, nil); err != nil {
			t.Fatal(err)
		}
	}
	list, err := net.Node(1).Jobs(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	total := 0
	for _, j := range list {
		total += j.Total
	}
	each := float64(inUse()-before) / nodes / jobs / float64(tasks)
	t.Logf("%d queued tasks use %.1f bytes each on each of %d nodes", total, each, nodes)
	if len(list) != jobs || total < jobs*tasks || each > most {
		t.Errorf("%d jobs of %d tasks, %.1f bytes per task: want %d of %d, and at most %d", len(list), total, each, jobs, jobs*tasks, most)
	}
}

// inUse returns the size of the live heap.
func inUse() int64 {
	runtime.GC()
	runtime.GC() // collect the objects that the first cycle finalized
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
