// Package gofunc calls the Go functions that run in a node's own process.
//
// Go cannot stop a function that ignores its context. Such a function is abandoned: its task ends
// without it, and its later reads and writes fail. A Caller is safe for concurrent use.
package gofunc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/task/program"
	"github.com/meshnode/meshnode/protocol"
)

// abandonAfter is how long a function may keep running after its context is done.
const abandonAfter = 5 * time.Second

// ErrAbandoned is the error of a task whose function was abandoned.
var ErrAbandoned = errors.New("the function kept running after its context was canceled")

// ErrExited is the error of a function that has called runtime.Goexit, as t.Fatal does.
var ErrExited = errors.New("the function exited its goroutine instead of returning")

// Func is a function with the streams of a program.
type Func = func(ctx context.Context, in io.Reader, out, log io.Writer) error

// Caller calls functions, and tracks the abandoned ones that are still running. Its zero value is ready for use.
type Caller struct {
	mu   sync.Mutex
	runs map[string]int // by name
}

// add adjusts the number of running instances of a function by n.
func (s *Caller) add(name string, n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.runs == nil {
		s.runs = map[string]int{}
	}
	if s.runs[name] += n; s.runs[name] == 0 {
		delete(s.runs, name)
	}
}

// Abandoned returns the sorted names of the abandoned functions that are still running.
func (s *Caller) Abandoned() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.runs))
}

// Call calls f and converts a panic into an error. It returns ErrAbandoned if f is still running
// abandonAfter after ctx is done.
func (s *Caller) Call(ctx context.Context, name string, f Func, in io.Reader, out, log io.Writer) error {
	var gate gate
	err := s.Run(ctx, name, abandonAfter, func() error {
		return CallRecovering(ctx, f, gate.guard(in.Read), gate.guard(out.Write), gate.guard(log.Write))
	})
	if errors.Is(err, ErrAbandoned) {
		gate.close()
	}
	return err
}

// Run runs f in a goroutine and returns its error, or ErrAbandoned if f is still running for grace after ctx is done.
func (s *Caller) Run(ctx context.Context, name string, grace time.Duration, f func() error) error {
	done := make(chan error, 1)
	go func() {
		err := ErrExited
		defer func() { done <- err }()
		err = f()
	}()

	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	timer := time.NewTimer(grace)
	defer timer.Stop()
	select {
	case err := <-done:
		return err
	case <-timer.C:
	}

	s.add(name, 1)
	go func() {
		<-done
		s.add(name, -1)
	}()
	return ErrAbandoned
}

// CallRecovering calls f and converts a panic into an error.
func CallRecovering(ctx context.Context, f Func, in io.Reader, out, log io.Writer) (err error) {
	defer func() {
		if p := recover(); p != nil {
			fmt.Fprintf(log, "panic: %v\n\n%s", p, debug.Stack())
			err = &program.Error{Kind: protocol.FailTrap, Text: fmt.Sprintf("panicked: %v", p)}
		}
	}()
	return f(ctx, in, out, log)
}

// gate guards a function's access to its task's streams. Once close returns, no read or write is in
// progress and none can start.
type gate struct {
	mu     sync.RWMutex
	closed bool
}

func (g *gate) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = true
}

// guard makes a Read or Write method fail once the gate is closed.
func (g *gate) guard(do stream.Func) stream.Func {
	return func(p []byte) (int, error) {
		g.mu.RLock()
		defer g.mu.RUnlock()
		if g.closed {
			return 0, ErrAbandoned
		}
		return do(p)
	}
}
