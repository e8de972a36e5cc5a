package wasi

import (
	"errors"

	"github.com/tetratelabs/wazero/experimental"

	"github.com/meshnode/meshnode/internal/core/task/resource"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

var errMemory = errors.New("out of memory")

// memoryLimit allocates a module's linear memory and records refusals. A module that is refused
// memory fails in its own way (Go exits with status 2), so only this record shows the cause.
type memoryLimit struct {
	limit    uint64
	peak     int64
	used     uint64 // total of all memories
	refused  bool   // the limit was exceeded
	allocErr error  // the machine could not provide memory
}

// Allocate implements experimental.MemoryAllocator. It is called with the
// maximum that the module declares.
func (m *memoryLimit) Allocate(_, most uint64) experimental.LinearMemory {
	reserved, err := reserve(min(most, m.limit))
	if err != nil {
		m.allocErr = err
	}
	return &linearMemory{limit: m, reserved: reserved}
}

// explain replaces a program's failure with its real cause if memory was refused.
func (m *memoryLimit) explain(r subprocess.Result) subprocess.Result {
	r.Peak = m.peak
	switch {
	case m.allocErr != nil:
		r = subprocess.Result{Kind: protocol.FailHost, Text: "this machine could not give the program memory: " + m.allocErr.Error(), Peak: m.peak, Retire: r.Retire}
	case m.refused:
		text := "the program needs more memory than its limit of " + resource.FormatBytes(int64(m.limit))
		r = subprocess.Result{Kind: protocol.FailMemory, Text: text + " (" + r.Text + ")", Peak: m.peak, Retire: r.Retire}
	}
	return r
}

// linearMemory grows in place within a reserved address range, so nothing is copied and untouched
// pages cost nothing.
type linearMemory struct {
	limit    *memoryLimit
	reserved []byte
	size     uint64
}

// Reallocate implements experimental.LinearMemory.
func (l *linearMemory) Reallocate(size uint64) []byte {
	if l.limit.used-l.size+size > l.limit.limit {
		return l.refuse(&l.limit.refused)
	}
	if size > uint64(len(l.reserved)) {
		return l.refuse(new(bool))
	}
	if size > l.size {
		if err := commit(l.reserved[:size]); err != nil {
			l.limit.allocErr = err
			return l.refuse(new(bool))
		}
	}
	l.limit.used += size - l.size
	l.limit.peak = max(l.limit.peak, int64(l.limit.used))
	l.size = size
	return l.reserved[:size:size]
}

// refuse records a refusal. The runtime lets growth fail but not the initial allocation, so
// refusing that requires a panic.
func (l *linearMemory) refuse(note *bool) []byte {
	*note = true
	if l.size == 0 {
		panic(errMemory)
	}
	return nil
}

// Free implements experimental.LinearMemory.
func (l *linearMemory) Free() {
	release(l.reserved)
	l.reserved = nil
}
