package daemon

import (
	"context"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

const (
	trimInterval  = 10 * time.Second
	idleAllocs    = 8 << 20  // a node that allocates less per interval is idle
	minTrimGrowth = 24 << 20 // smaller gains are not worth a collection
)

// heapUsage is a sample of the Go runtime's memory, in bytes.
type heapUsage struct {
	allocated uint64 // since the process started
	resident  uint64
}

func readHeapUsage() heapUsage {
	samples := []metrics.Sample{
		{Name: "/gc/heap/allocs:bytes"},
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
	}
	metrics.Read(samples)
	return heapUsage{allocated: samples[0].Value.Uint64(), resident: samples[1].Value.Uint64() - samples[2].Value.Uint64()}
}

// A trimmer returns unused memory to the operating system. On its own, the runtime keeps up to the
// next collection's target, which is three times the live heap at gcPercent.
type trimmer struct {
	read    func() heapUsage
	release func()

	allocated uint64 // at the previous step
	trimmed   uint64 // resident bytes after the previous release
}

// step releases memory if the process was idle since the previous step and has grown since the
// previous release.
func (t *trimmer) step() {
	now := t.read()
	if now.allocated-t.allocated < idleAllocs && now.resident > t.trimmed+minTrimGrowth {
		t.release()
		now = t.read()
		t.trimmed = now.resident
	}
	t.allocated = now.allocated
}

// trimWhenIdle runs a trimmer until ctx is done.
func trimWhenIdle(ctx context.Context) {
	t := trimmer{read: readHeapUsage, release: debug.FreeOSMemory}
	for lifetime.Sleep(ctx, trimInterval) {
		t.step()
	}
}
