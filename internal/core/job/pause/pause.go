// Package pause gives a machine back to its owner. A [Switch] combines the owner's request, which
// survives a restart, with reports that the machine is busy, and pauses the node's worker while either
// holds.
//
// All methods are safe for concurrent use.
package pause

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/lifetime"
)

const (
	// fileName exists in the node's directory while a requested pause lasts.
	fileName = "paused.json"
	// expiryPoll is how often the end of a pause is compared with the clock. A single timer would not
	// count the time for which the machine was suspended.
	expiryPoll = time.Second
)

// Worker runs the node's tasks and calls.
type Worker interface {
	SetPaused(ctx context.Context, paused bool) error
}

// Members learn whether the node is paused once broadcast is called.
type Members interface {
	SetPaused(paused bool) (broadcast func())
}

// Config holds the dependencies of a Switch. Every field but Busy and Watch is required.
type Config struct {
	Dir     string
	Worker  Worker
	Members Members
	Logger  *slog.Logger
	Busy    string // why the machine is busy at the start, or ""
	// Watch reports each later change of Busy until ctx is done.
	Watch func(ctx context.Context, report func(busy string))
}

// request is the stored form of the owner's pause.
type request struct {
	Until *time.Time `json:"until"`
}

// Switch pauses and resumes a node.
type Switch struct {
	cfg     Config
	path    string
	changed chan struct{} // wakes Run

	// changing is full during a whole change, so that the worker sees changes in order. A change waits for the network,
	// and a goroutine that waited for a mutex meanwhile would stop the clock of a simulated mesh.
	changing chan struct{}
	applied  bool // the members were last told that the node is paused; guarded by changing

	mu    sync.Mutex
	state api.Pause
}

// New returns a Switch in the state that the node had when it stopped. It must be called before the
// node joins its mesh, so that no member ever sees a paused node as available.
func New(cfg Config) *Switch {
	s := &Switch{
		cfg: cfg, path: filepath.Join(cfg.Dir, fileName),
		changed: make(chan struct{}, 1), changing: make(chan struct{}, 1),
	}
	var r request
	text, err := os.ReadFile(s.path)
	if !errors.Is(err, fs.ErrNotExist) {
		if err == nil {
			err = json.Unmarshal(text, &r)
		}
		if err != nil {
			r = request{}
			cfg.Logger.Warn("cannot read when the pause ends; the node stays paused until meshnode resume", "path", s.path, "err", err)
		}
		s.state = api.Pause{Requested: true, Until: r.Until}
	}
	s.state.Busy = cfg.Busy
	s.state = expire(s.state, time.Now())
	s.applied = s.State() != nil
	cfg.Members.SetPaused(s.applied)
	return s
}

// RequestIn makes the node in a directory start paused, until it is told to resume.
func RequestIn(dir string) error {
	text, err := json.Marshal(request{})
	if err != nil {
		return err
	}
	return disk.ReplaceFile(filepath.Join(dir, fileName), text, true)
}

// expire returns p without its request if that has ended.
func expire(p api.Pause, now time.Time) api.Pause {
	if p.Until != nil && !now.Before(*p.Until) {
		p.Requested, p.Until = false, nil
	}
	return p
}

// State returns why the node is paused, or nil if it is not.
func (s *Switch) State() *api.Pause {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.state; p.Requested || p.Busy != "" {
		return &p
	}
	return nil
}

// Run applies the reports of Config.Watch, and ends a pause when its time is over. It returns when
// ctx is done and Watch has returned.
func (s *Switch) Run(ctx context.Context) {
	var watching sync.WaitGroup
	defer watching.Wait()
	if s.cfg.Watch != nil {
		watching.Go(func() { s.cfg.Watch(ctx, func(why string) { s.SetBusy(ctx, why) }) })
	}
	for ctx.Err() == nil {
		// This fails only if the node is stopping. The expired file is harmless.
		_ = s.change(ctx, func(p *api.Pause) error {
			*p = expire(*p, time.Now())
			return nil
		})
		if p := s.State(); p != nil && p.Until != nil {
			lifetime.Sleep(ctx, min(expiryPoll, time.Until(*p.Until)))
		} else {
			lifetime.Await(ctx, s.changed)
		}
	}
}

// Pause pauses the node for d, or until Resume if d is 0. It replaces an earlier request.
func (s *Switch) Pause(ctx context.Context, d time.Duration) error {
	if d < 0 {
		return fmt.Errorf("%w: the length of a pause must not be negative", api.ErrInput)
	}
	var r request
	if d > 0 {
		until := time.Now().Add(d).Round(0) // on the wall clock
		r.Until = &until
	}
	defer lifetime.Signal(s.changed)
	var saveErr error
	err := s.change(ctx, func(p *api.Pause) error {
		text, err := json.Marshal(r)
		if err != nil {
			return err
		}
		// The owner gets the machine back even if its disk is full.
		if err := disk.ReplaceFile(s.path, text, true); err != nil {
			saveErr = fmt.Errorf("the node is paused, but will not be after a restart: %w", err)
		}
		p.Requested, p.Until = true, r.Until
		return nil
	})
	return errors.Join(err, saveErr)
}

// Resume ends a requested pause. The node stays paused while the machine is busy.
func (s *Switch) Resume(ctx context.Context) error {
	return s.change(ctx, func(p *api.Pause) error {
		if err := os.Remove(s.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("ending the pause: %w", err)
		}
		p.Requested, p.Until = false, nil
		return nil
	})
}

// SetBusy records why the machine is busy, or "" if it is idle.
func (s *Switch) SetBusy(ctx context.Context, why string) {
	_ = s.change(ctx, func(p *api.Pause) error { // fails only if the node is stopping
		p.Busy = why
		return nil
	})
}

// change edits the state, and tells the worker and the members.
func (s *Switch) change(ctx context.Context, edit func(*api.Pause) error) error {
	s.changing <- struct{}{}
	defer func() { <-s.changing }()
	next := s.state // only change writes it
	if err := edit(&next); err != nil {
		return err
	}
	s.mu.Lock()
	s.state = next
	s.mu.Unlock()
	paused := s.State() != nil
	if paused == s.applied {
		return nil
	}
	s.applied = paused
	s.cfg.Logger.Info("the node was paused or resumed", "paused", paused, "busy", next.Busy)
	defer s.cfg.Members.SetPaused(paused)()
	// A caller that gives up must not leave the worker and the members in different states.
	return s.cfg.Worker.SetPaused(context.WithoutCancel(ctx), paused)
}
