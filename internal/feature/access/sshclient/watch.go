package sshclient

import (
	"context"
	"io"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

const (
	// A connection counts as interrupted after maxQuiet checks without a byte. Counting checks instead of
	// measuring time keeps a client that was itself suspended from blaming the connection.
	checkEvery = time.Second
	maxQuiet   = 4
	// keepalive is a request that every SSH server answers, if only with a refusal.
	keepalive = "keepalive@openssh.com"
)

// Observer is told when a connection has fallen silent, and when bytes arrive for the first time or again.
// The stream resumes by itself, so this only serves to inform a user. Calls may overlap, and may repeat a state.
type Observer func(interrupted bool)

// NewWatched is like New. It also probes the connection while that is idle, unless observe is nil.
func NewWatched(stream io.ReadWriteCloser, observe Observer) (*ssh.Client, error) {
	if observe == nil {
		return New(stream)
	}
	w := &watchedStream{ReadWriteCloser: stream, observe: observe}
	client, err := New(w)
	if err != nil {
		return nil, err
	}
	observe(false)
	due := make(chan struct{}, 1)
	probe := func(ctx context.Context) {
		for lifetime.Await(ctx, due) {
			_, _, _ = client.SendRequest(keepalive, true, nil) // Read sees the answer
		}
	}
	stop := lifetime.Start(context.Background(), probe, func(ctx context.Context) {
		for lifetime.Sleep(ctx, checkEvery) {
			if w.check() {
				lifetime.Signal(due)
			}
		}
	})
	go func() {
		_ = client.Wait() // its channels report the end
		stop()
	}()
	return client, nil
}

// watchOpening reports a connection as interrupted while it takes as long to open as a silent one may last.
// The caller passes the outcome to finish. Observe may be nil.
func watchOpening(ctx context.Context, observe Observer) (finish func(opened bool)) {
	if observe == nil {
		return func(bool) {}
	}
	reported := false
	stop := lifetime.Start(ctx, func(ctx context.Context) {
		if reported = lifetime.Sleep(ctx, maxQuiet*checkEvery); reported {
			observe(true)
		}
	})
	return func(opened bool) {
		stop()
		if reported && opened {
			observe(false)
		}
	}
}

// watchedStream notices when nothing arrives. Any byte counts, because an answer may be queued after much data.
type watchedStream struct {
	io.ReadWriteCloser
	observe Observer

	mu     sync.Mutex
	checks int // since the last byte
}

func (w *watchedStream) Read(p []byte) (int, error) {
	n, err := w.ReadWriteCloser.Read(p)
	if n > 0 {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.checks > maxQuiet {
			w.observe(false)
		}
		w.checks = 0
	}
	return n, err
}

// check reports whether a probe is due, which is after the first whole interval without a byte.
func (w *watchedStream) check() (probe bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	quiet := w.checks // whole intervals
	w.checks++
	if quiet == maxQuiet {
		w.observe(true)
	}
	return quiet == 1
}
