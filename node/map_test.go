package node

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// TestMapNamesFailedItem checks that the error of a Map names the item, the node and the place of a
// panic, and that the other values are available.
func TestMapNamesFailedItem(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil, Config{Slots: 2, Funcs: map[string]Func{
		"panic": MapFunc(func(_ context.Context, i int) (int, error) {
			return 100 / (i - 700), nil
		}),
		"error": MapFunc(func(_ context.Context, i int) (int, error) {
			if i%400 == 399 {
				return 0, errors.New("no such bill")
			}
			return 2 * i, nil
		}),
		"slow": MapFunc(func(ctx context.Context, i int) (int, error) {
			if i == 1 {
				<-ctx.Done()
			}
			return i, ctx.Err()
		}),
	}})
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	items := make([]int, 1000)
	for i := range items {
		items[i] = i
	}
	mustBe := func(err error, index int, text, log string) {
		t.Helper()
		var item *ItemError
		if !errors.As(err, &item) || !errors.Is(err, ErrJobFailed) {
			t.Fatalf("Map returned %v", err)
		}
		if item.Index != index || item.Node != n.ID() || !strings.Contains(item.Text, text) || !strings.Contains(item.Log, log) {
			t.Errorf("%v; its log is %q", item, item.Log)
		}
	}
	_, err := Map[int, int](ctx, n, "panic", items)
	mustBe(err, 700, "divide by zero (at map_test.go:", "map_test.go:")
	_, err = Map[int, int](ctx, n, "error", items[:500])
	mustBe(err, 399, "no such bill", "")

	done := 0
	values, err := MapWith[int, int](ctx, n, "error", items, MapOptions{Partial: true, Progress: func(d, total int) {
		if d <= done || total != len(items) {
			t.Errorf("%d of %d items are done after %d", d, total, done)
		}
		done = d
	}})
	mustBe(err, 399, "no such bill", "")
	var all ItemErrors
	if !errors.As(err, &all) || len(all) != 2 || all[1].Index != 799 || len(values) != len(items) || values[999] != 1998 || done != len(items) {
		t.Errorf("%d values, %d items done, %v", len(values), done, err)
	}
	values, err = MapWith[int, int](ctx, n, "panic", items, MapOptions{Partial: true})
	mustBe(err, 700, "panicked: runtime error: integer divide by zero (at map_test.go:", "map_test.go:")
	if len(values) != len(items) || values[710] != 10 {
		t.Errorf("%d values", len(values))
	}
	_, err = MapWith[int, int](ctx, n, "slow", items[:3], MapOptions{Limit: 50 * time.Millisecond})
	mustBe(err, 1, "longer than its limit of 50ms", "")
	if none, err := Map[int, int](ctx, n, "slow", nil); err != nil || len(none) != 0 {
		t.Errorf("no items: %v, %v", none, err)
	}
}

// customJSON has its own JSON encoding.
type customJSON struct{ n int }

func (s customJSON) MarshalJSON() ([]byte, error) { return json.Marshal(strings.Repeat("i", s.n)) }

func (s *customJSON) UnmarshalJSON(b []byte) error {
	var text string
	err := json.Unmarshal(b, &text)
	s.n = len(text)
	return err
}

// TestMapOfAnyFunction covers custom JSON encodings, retries, unencodable values, and plain functions,
// which run as jobs.
func TestMapOfAnyFunction(t *testing.T) {
	t.Parallel()
	var tries atomic.Int64
	n := startNode(t, nil, Config{Slots: 2, Funcs: map[string]Func{
		"next": MapFunc(func(_ context.Context, s customJSON) (customJSON, error) { return customJSON{s.n + 1}, nil }),
		"lines": func(_ context.Context, in io.Reader, out, _ io.Writer) error {
			_, err := io.Copy(out, in)
			return err
		},
		"second": MapFunc(func(_ context.Context, i int) (int, error) {
			if i == 7 && tries.Add(1) == 1 {
				return 0, errors.New("not yet")
			}
			return i, nil
		}),
		"channel": MapFunc(func(_ context.Context, i int) (any, error) {
			if i == 0 {
				return make(chan int), nil
			}
			return "fine", nil
		}),
	}})
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	if got, err := Map[customJSON, customJSON](ctx, n, "next", []customJSON{{0}, {3}}); err != nil || got[0].n != 1 || got[1].n != 4 {
		t.Errorf("a custom encoding: %v, %v", got, err)
	}
	if got, err := Map[int, int](ctx, n, "lines", []int{5, 6}); err != nil || !slices.Equal(got, []int{5, 6}) {
		t.Errorf("a function of lines: %v, %v", got, err)
	}
	items := []int{5, 6, 7, 8}
	if got, err := Map[int, int](ctx, n, "second", items); err != nil || !slices.Equal(got, items) || tries.Load() != 2 {
		t.Errorf("a function that fails once: %v, %v", got, err)
	}
	var failed *ItemError
	_, err := Map[int, any](ctx, n, "channel", []int{1, 2, 0, 4}) // only the job's failed run names the item
	if !errors.As(err, &failed) || failed.Index != 2 || !strings.HasPrefix(failed.Text, "encoding a value: ") {
		t.Errorf("a value that cannot be written: %v", err)
	}
}
