package events

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/storage"
)

func newStore(t *testing.T) *storage.Store {
	store, err := storage.OpenConfig(storage.Config{Dir: t.TempDir(), Volatile: true})
	jobtest.Must(t, err)
	t.Cleanup(func() { jobtest.Must(t, store.Close()) })
	return store
}

// startDelivery opens a service on a store, with a function as its command.
func startDelivery(t *testing.T, store *storage.Store, run func(context.Context, api.MeshEvent) error) (s *Service, stop func()) {
	s, err := New(Config{Store: store, Command: "unused", Logger: slog.New(slog.DiscardHandler)})
	jobtest.Must(t, err)
	stop = lifetime.Start(t.Context(), func(ctx context.Context) { s.journal.deliver(ctx, s.cfg.Logger, run) })
	t.Cleanup(stop)
	return s, stop
}

func addEvents(t *testing.T, s *Service, name string, count int) {
	for i := range count {
		jobtest.Must(t, s.watcher.record(t.Context(), []api.MeshEvent{{ID: fmt.Sprint(i), Kind: api.EventJobFailed, Name: name}}))
	}
}

func wantCounts(t *testing.T, s *Service, pending int, undelivered int64, finding string) {
	t.Helper()
	synctest.Wait()
	if c := s.Counts(); c.Pending != pending || c.Undelivered != undelivered {
		t.Errorf("%d events are pending and %d undelivered, want %d and %d", c.Pending, c.Undelivered, pending, undelivered)
	}
	if got := fmt.Sprint(s.Findings()); !strings.Contains(got, finding) {
		t.Errorf("the findings are %s, want %q", got, finding)
	}
}

func TestHangingCommandsHoldUpNoLaterEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hung atomic.Int64
		run := func(ctx context.Context, e api.MeshEvent) error {
			if e.Name == "hang" {
				hung.Add(1)
				<-ctx.Done()
			}
			return ctx.Err()
		}
		store := newStore(t)
		s, stop := startDelivery(t, store, run)
		addEvents(t, s, "hang", maxFresh-1)
		addEvents(t, s, "quick", 50)
		wantCounts(t, s, maxFresh-1, 0, "no failures")

		addEvents(t, s, "hang", 1)
		time.Sleep(commandTimeout + deliveryBackoff.First + time.Second)
		addEvents(t, s, "quick", 50)
		wantCounts(t, s, maxFresh, 0, "tried again")

		stop()
		s, _ = startDelivery(t, store, run)
		time.Sleep(3 * time.Hour)
		wantCounts(t, s, 0, maxFresh, "never reached")
		if got, want := hung.Load(), int64(maxFresh*maxAttempts+maxRetrying); got != want {
			t.Errorf("the command hung %d times, want %d", got, want)
		}
	})
}

func TestSlowCommandsMakeRoomUpToALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var started atomic.Int64
		s, _ := startDelivery(t, newStore(t), func(ctx context.Context, _ api.MeshEvent) error {
			started.Add(1)
			<-ctx.Done()
			return ctx.Err()
		})
		addEvents(t, s, "hang", maxCommands+1)
		for round := range int64(maxCommands/maxFresh + 1) {
			synctest.Wait()
			if got, want := started.Load(), min((round+1)*maxFresh, maxCommands); got != want {
				t.Fatalf("round %d: %d commands have started, want %d", round, got, want)
			}
			time.Sleep(slowAfter)
		}
	})
}

func TestLostCommandIsAFindingForOneRun(t *testing.T) {
	store := newStore(t)
	for run, command := range []string{"", "true", "", ""} {
		s, err := New(Config{Store: store, Command: command, Logger: slog.New(slog.DiscardHandler)})
		jobtest.Must(t, err)
		if got := fmt.Sprint(s.Findings()); strings.Contains(got, lostCommandText) != (run == 2) {
			t.Errorf("run %d: the findings are %s", run, got)
		}
	}
}

func TestFullJournalWaitsOnlyForAWorkingCommand(t *testing.T) {
	const excess = 100
	synctest.Test(t, func(t *testing.T) {
		store := newStore(t)
		s, stop := startDelivery(t, store, func(ctx context.Context, _ api.MeshEvent) error {
			lifetime.Sleep(ctx, time.Second)
			return ctx.Err()
		})
		addEvents(t, s, "slow", maxEntries+excess)
		stop()
		if c := s.Counts(); c.Undelivered > 0 {
			t.Errorf("%d events were dropped", c.Undelivered)
		}

		s, _ = startDelivery(t, store, func(ctx context.Context, _ api.MeshEvent) error {
			<-ctx.Done()
			return ctx.Err()
		})
		next := excess
		err := s.Follow(t.Context(), 2*maxEntries, func(e api.MeshEvent) error {
			if e.ID != fmt.Sprint(next) {
				return fmt.Errorf("got event %s, want %d", e.ID, next)
			}
			next++
			if next == maxEntries+excess {
				addEvents(t, s, "hang", maxEntries+1)
			}
			return nil
		})
		if !errors.Is(err, errTooSlow) {
			t.Errorf("a slow follower got %v", err)
		}
		if c := s.Counts(); c.Pending != maxEntries || c.Undelivered == 0 || c.Kinds["job-failed"] != 2*maxEntries+excess+1 {
			t.Errorf("the counts are %+v", c)
		}
	})
}

func TestCommandGetsOneLine(t *testing.T) {
	err := runCommand(t.Context(), `echo $(wc -l) lines >&2; exit 3`, t.TempDir(), api.MeshEvent{Name: "a\n$(exit 4)\n"})
	if got, want := fmt.Sprint(err), `exit status 3: "1 lines"`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestCommandIsKilledWithItsChildren(t *testing.T) {
	dir := t.TempDir()
	jobtest.Must(t, syscall.Mkfifo(filepath.Join(dir, "fifo"), 0o600))
	var result error
	stop := lifetime.Start(t.Context(), func(ctx context.Context) {
		result = runCommand(ctx, `trap '' TERM; sleep 3600 > fifo & wait`, dir, api.MeshEvent{})
	})
	fifo, err := os.Open(filepath.Join(dir, "fifo"))
	jobtest.Must(t, err)
	defer fifo.Close()

	stop()
	if _, err := io.ReadAll(fifo); err != nil || result == nil { // it ends when the child does
		t.Errorf("reading returned %v, and the command %v", err, result)
	}
}
