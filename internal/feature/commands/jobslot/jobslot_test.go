package jobslot

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
)

func take(t *testing.T, table *Table, r Request, want int) (release func()) {
	t.Helper()
	entry, release, err := table.Take(t.Context(), r)
	if got := Number([]string{Var + "=99", entry}); err != nil || got != want {
		t.Fatalf("%+v: got %d, %v, want %d", r, got, err, want)
	}
	return release
}

func TestLowestFreeNumber(t *testing.T) {
	var table Table
	first := take(t, &table, Request{}, 1)
	take(t, &table, Request{}, 2)
	take(t, &table, Request{Group: "job"}, 1)
	first()
	take(t, &table, Request{}, 1)
	take(t, &table, Request{}, 3)
}

func TestWaitsForNumberWithinMax(t *testing.T) {
	var table Table
	release := take(t, &table, Request{}, 1)
	ctx, cancel := context.WithCancel(t.Context())
	if _, _, err := table.Take(ctx, Request{Max: 1, Waiting: cancel}); !errors.Is(err, context.Canceled) {
		t.Fatalf("a canceled wait returned %v", err)
	}
	take(t, &table, Request{Max: 1, Waiting: release}, 1)
}

func TestNumbersAreNeverShared(t *testing.T) {
	const most = 3
	var table Table
	var held [most + 1]atomic.Bool
	var wg sync.WaitGroup
	for range 16 {
		wg.Go(func() {
			for range 200 {
				entry, release, err := table.Take(t.Context(), Request{Max: most})
				n := Number([]string{entry})
				if err != nil || n > most || held[n].Swap(true) {
					t.Errorf("number %d is out of range or in use: %v", n, err)
					return
				}
				held[n].Store(false)
				release()
			}
		})
	}
	wg.Wait()
}
