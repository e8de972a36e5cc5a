package activity

import (
	"context"
	"runtime"
	"sync"
	"time"

	"github.com/shirou/gopsutil/v4/cpu"
	"github.com/shirou/gopsutil/v4/mem"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

const (
	// minWindow is the shortest time over which the processors' load is measured. The kernel counts
	// in hundredths of a second.
	minWindow = 200 * time.Millisecond
	// maxWindow is the age beyond which a sample says too little about the present.
	maxWindow = 10 * time.Second
)

// usage is an api.Usage on the wire.
type usage struct {
	CPUs       int   `cbor:"1,keyasint"`
	Permille   int   `cbor:"2,keyasint"` // of the processors' time
	Memory     int64 `cbor:"3,keyasint"`
	MemoryUsed int64 `cbor:"4,keyasint"`
}

func (u *usage) valid() bool {
	validCPU := u.CPUs > 0 && 0 <= u.Permille && u.Permille <= 1000
	validMemory := 0 <= u.MemoryUsed && u.MemoryUsed <= u.Memory
	return validCPU && validMemory
}

// sample holds the seconds that all processors have spent since the machine started.
type sample struct {
	at         time.Time
	busy, idle float64
}

// permilleSince returns the share of the time since an earlier sample that the processors were busy.
func (s sample) permilleSince(earlier sample) int {
	busy, idle := max(0, s.busy-earlier.busy), max(0, s.idle-earlier.idle) // the counters can step back
	if busy == 0 {
		return 0
	}
	return int(1000*busy/(busy+idle) + 0.5)
}

func takeSample(ctx context.Context) (sample, bool) {
	times, err := cpu.TimesWithContext(ctx, false)
	if err != nil || len(times) == 0 {
		return sample{}, false
	}
	t := times[0]
	return sample{time.Now(), t.User + t.Nice + t.System + t.Irq + t.Softirq + t.Steal, t.Idle + t.Iowait}, true
}

// meter measures the machine's load between one request and the next, so it costs nothing while no
// one asks.
type meter struct {
	mu       sync.Mutex
	last     sample
	permille int // in the window that ended with last
}

// measure returns the machine's load, or nil if it is unknown. After a pause, it takes minWindow.
func (m *meter) measure(ctx context.Context) *usage {
	permille, ok := m.processors(ctx)
	memory, err := mem.VirtualMemoryWithContext(ctx)
	if !ok || err != nil {
		return nil
	}
	return &usage{runtime.NumCPU(), permille, int64(memory.Total), int64(memory.Total - min(memory.Total, memory.Available))}
}

// processors does not hold the lock while it sleeps, so that concurrent requests do not queue up.
func (m *meter) processors(ctx context.Context) (permille int, ok bool) {
	m.mu.Lock()
	from, permille := m.last, m.permille
	m.mu.Unlock()
	switch age := time.Since(from.at); {
	case age < minWindow:
		return permille, true
	case age > maxWindow:
		if from, ok = takeSample(ctx); !ok || !lifetime.Sleep(ctx, minWindow) {
			return 0, false
		}
	}
	now, ok := takeSample(ctx)
	if !ok {
		return 0, false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.last = now
	m.permille = now.permilleSince(from)
	return m.permille, true
}
