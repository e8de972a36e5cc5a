//go:build e2e

package testnet_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"runtime/metrics"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// TestQueuedTasksTakeLittle queues many tasks on three nodes.
func TestQueuedTasksTakeLittle(t *testing.T) {
	t.Run("40,000", func(t *testing.T) {
		needs.OwnProcess(t, func() { queued(t, 5_000) })
	})
	t.Run("a million", func(t *testing.T) {
		needs.Time(t, "a million tasks are split and stored")
		needs.OwnProcess(t, func() { queued(t, 125_000) })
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
	runtime.MemProfileRate = 16 << 10 // small enough to sample all of zstd's tables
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
	if len(list) != jobs || total < jobs*tasks || each <= 0 || each > most {
		t.Errorf("%d jobs of %d tasks, %.1f bytes per task: want %d of %d, and between 0 and %d", len(list), total, each, jobs, jobs*tasks, most)
	}
}

// inUse returns the size of the live heap, excluding zstd's memory.
func inUse() int64 {
	runtime.GC()
	runtime.GC() // collect the objects that the first cycle finalized
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live) // like the heap profile, it dates from the last cycle
	return int64(live[0].Value.Uint64()) - zstdMemory()
}

// zstdMemory returns the part of the heap that the profile's samples attribute to zstd. A node
// allocates up to four encoders of 2 MiB as it serves blocks. How many depends on timing, and not on
// the number of tasks.
func zstdMemory() int64 {
	const most = 32 << 20 // what three nodes may hold; more would be a leak
	var records []runtime.MemProfileRecord
	n, complete := runtime.MemProfile(nil, false)
	for !complete {
		records = make([]runtime.MemProfileRecord, 2*n)
		n, complete = runtime.MemProfile(records, false)
	}
	var total int64
	for _, record := range records[:n] {
		if slices.ContainsFunc(record.Stack(), inZstd) {
			total += record.InUseBytes()
		}
	}
	return min(total, most)
}

// inZstd reports whether a program counter lies in package zstd.
func inZstd(pc uintptr) bool {
	return strings.HasPrefix(runtime.FuncForPC(pc).Name(), "github.com/klauspost/compress/zstd.")
}
