package pause

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

type fakeWorker struct{ atomic.Bool }

func (w *fakeWorker) SetPaused(_ context.Context, paused bool) error {
	w.Store(paused)
	return nil
}

type fakeMembers struct{ atomic.Bool }

func (m *fakeMembers) SetPaused(paused bool) func() {
	m.Store(paused)
	return func() {}
}

func TestSwitch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, worker, members := t.Context(), &fakeWorker{}, &fakeMembers{}
		cfg := Config{Dir: t.TempDir(), Worker: worker, Members: members, Logger: slog.New(slog.DiscardHandler)}
		s := New(cfg)
		go s.Run(ctx)
		expect := func(when string, err error, paused, afterRestart bool) {
			t.Helper()
			synctest.Wait()
			if err != nil || worker.Load() != paused || members.Load() != paused || (s.State() != nil) != paused {
				t.Fatalf("%s: error %v, worker %v, members %v, state %v; want paused = %v", when, err, worker.Load(), members.Load(), s.State(), paused)
			}
			restarted, restartedMembers := cfg, &fakeMembers{}
			restarted.Members = restartedMembers
			if New(restarted); restartedMembers.Load() != afterRestart {
				t.Fatalf("%s: paused after a restart = %v", when, restartedMembers.Load())
			}
		}
		expect("at first", nil, false, false)
		expect("paused for an hour", s.Pause(ctx, time.Hour), true, true)
		time.Sleep(59 * time.Minute)
		expect("before the end", nil, true, true)
		time.Sleep(time.Minute)
		expect("at the end", nil, false, false)

		expect("paused for a minute", s.Pause(ctx, time.Minute), true, true)
		expect("paused without an end", s.Pause(ctx, 0), true, true)
		time.Sleep(time.Hour)
		s.SetBusy(ctx, "")
		expect("idle but requested", nil, true, true)
		s.SetBusy(ctx, "it is in use")
		expect("resumed but busy", s.Resume(ctx), true, false)
		s.SetBusy(ctx, "")
		expect("idle", nil, false, false)
		expect("with a damaged file", os.WriteFile(filepath.Join(cfg.Dir, fileName), []byte("{"), 0o600), false, true)
	})
}

func TestRunAppliesWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		worker, reports := &fakeWorker{}, make(chan string)
		s := New(Config{
			Dir: t.TempDir(), Worker: worker, Members: &fakeMembers{}, Logger: slog.New(slog.DiscardHandler),
			Watch: func(_ context.Context, report func(string)) {
				for why := range reports {
					report(why)
				}
			},
		})
		ctx, cancel := context.WithCancel(t.Context())
		var returned atomic.Bool
		go func() {
			s.Run(ctx)
			returned.Store(true)
		}()
		defer close(reports)
		for _, why := range []string{"it is in use", ""} {
			reports <- why
			if synctest.Wait(); worker.Load() != (why != "") {
				t.Errorf("after the report %q, paused = %t", why, worker.Load())
			}
		}
		cancel()
		if synctest.Wait(); returned.Load() {
			t.Error("Run returned before Watch")
		}
	})
}

// slowMembers take a second to learn of a change.
type slowMembers struct{}

func (slowMembers) SetPaused(bool) func() { return func() { time.Sleep(time.Second) } }

func TestChangesTakeTurnsInVirtualTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		worker, began := &fakeWorker{}, time.Now()
		s := New(Config{Dir: t.TempDir(), Worker: worker, Members: slowMembers{}, Logger: slog.New(slog.DiscardHandler)})
		go s.SetBusy(t.Context(), "in use")
		synctest.Wait()
		s.SetBusy(t.Context(), "")
		if took := time.Since(began); worker.Load() || took != 2*time.Second {
			t.Errorf("after %v, the worker has paused = %v", took, worker.Load())
		}
	})
}
