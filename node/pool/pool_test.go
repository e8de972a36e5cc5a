package pool_test

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/pool/calls"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/pool"
	"github.com/meshnode/meshnode/testnet"
)

func TestMain(m *testing.M) {
	node.ServeChild()
	answerIfAsked()
	flag.Parse()
	os.Exit(m.Run())
}

func upTo(n int) []int {
	out := make([]int, n)
	for i := range out {
		out[i] = i
	}
	return out
}

func newPool[In, Out any](t *testing.T, n *node.Node, name string, o pool.Options) *pool.Pool[In, Out] {
	t.Helper()
	p, err := pool.New[In, Out](n, name, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	return p
}

// order has fields that JSON and CBOR encode differently.
type order struct {
	Name  string `json:"n"`
	Parts map[string][]byte
	At    time.Time
	Next  *order
	Score any
}

func TestPool(t *testing.T) {
	var calls atomic.Int32
	funcs := map[string]node.Func{
		"square": node.MapFunc(square),
		"same":   node.MapFunc(func(_ context.Context, o order) (order, error) { return o, nil }),
		"panic": node.MapFunc(func(_ context.Context, i int) (int, error) {
			calls.Add(1)
			return []int{}[i], nil
		}),
		"sleep": node.MapFunc(func(ctx context.Context, d time.Duration) (int, error) {
			select {
			case <-time.After(d):
			case <-ctx.Done():
			}
			return 1, ctx.Err()
		}),
		"raw": func(context.Context, io.Reader, io.Writer, io.Writer) error { return nil },
	}
	net, err := testnet.Start(t.Context(), testnet.Config{Nodes: 3, Funcs: funcs})
	if err != nil {
		t.Fatal(err)
	}
	defer net.Close()
	ctx, n := t.Context(), net.Node(0)

	t.Run("map", func(t *testing.T) {
		p := newPool[int, int](t, n, "square", pool.Options{})
		if workers, nodes := p.Staff(); workers != 3 || len(nodes) != 3 {
			t.Errorf("%d workers on %v", workers, nodes)
		}
		for _, size := range []int{0, 1, 2, 1000} {
			got, err := p.Map(ctx, upTo(size))
			if err != nil || len(got) != size || size > 1 && got[size-1] != (size-1)*(size-1) {
				t.Errorf("%d items: %d values, %v", size, len(got), err)
			}
		}
		var failed *node.ItemError
		if _, err := p.Map(ctx, upTo(2000)); !errors.As(err, &failed) || failed.Index <= 1000 || failed.Node == "" {
			t.Errorf("it failed with %v", err)
		}
		for v, err := range p.IMapUnordered(ctx, slices.Values([]int{7, 7, 7})) {
			if v != 49 || err != nil {
				t.Errorf("%d, %v", v, err)
			}
		}
		for v := range p.IMap(ctx, func(yield func(int) bool) {
			for i := 0; yield(i); i++ { // an infinite sequence
			}
		}) {
			if v >= 100 {
				break
			}
		}
	})
	t.Run("values", func(t *testing.T) {
		p := newPool[order, order](t, n, "same", pool.Options{})
		in := order{"a\xff", map[string][]byte{"x": {0, 1}}, time.Date(2020, 1, 2, 3, 4, 5, 6789, time.FixedZone("", 3600)), &order{Name: "b"}, 1.5}
		got, err := p.Apply(ctx, in)
		if err != nil || got.Name != in.Name || !got.At.Equal(in.At) || got.Next.Name != "b" ||
			fmt.Sprint(got.Parts, got.Score) != fmt.Sprint(in.Parts, in.Score) {
			t.Errorf("%+v, %v", got, err)
		}
	})
	t.Run("panic", func(t *testing.T) {
		p := newPool[int, int](t, n, "panic", pool.Options{})
		var failed *node.ItemError
		_, err := p.Apply(ctx, 5)
		if !errors.As(err, &failed) || !strings.Contains(failed.Text, "index out of range [5]") ||
			!strings.Contains(failed.Text, "pool_test.go:") || !strings.Contains(failed.Log, "goroutine") {
			t.Errorf("it failed with %v", err)
		}
		if calls.Load() != 1 {
			t.Errorf("it was called %d times", calls.Load())
		}
		isListed := func(p node.Pool) bool {
			return p.Failed == 1 && p.Name == "panic" && strings.Contains(p.Error, "index out of range [5]")
		}
		soon, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		if !lifetime.Poll(soon, time.Millisecond, func() bool { return slices.ContainsFunc(n.Activity(ctx).Pools, isListed) }) {
			t.Error("the monitors do not show the failure")
		}
	})
	t.Run("limits", func(t *testing.T) {
		p := newPool[time.Duration, int](t, n, "sleep", pool.Options{Limit: 10 * time.Millisecond})
		if _, err := p.Apply(ctx, time.Hour); err == nil || !strings.Contains(err.Error(), "longer than its limit") {
			t.Errorf("it failed with %v", err)
		}
		q := newPool[time.Duration, int](t, n, "sleep", pool.Options{})
		short, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
		defer cancel()
		if _, err := q.Apply(short, time.Hour); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("it failed with %v", err)
		}
	})
	t.Run("end", func(t *testing.T) {
		p := newPool[int, int](t, n, "square", pool.Options{})
		var wg sync.WaitGroup
		for i := range 100 {
			r := p.ApplyAsync(ctx, i)
			wg.Go(func() {
				if v, err := r.Get(ctx); v != i*i || err != nil {
					t.Errorf("%d: %d, %v", i, v, err)
				}
			})
		}
		p.Join()
		wg.Wait()
		if _, err := p.Apply(ctx, 1); !errors.Is(err, pool.ErrClosed) {
			t.Errorf("a closed pool fails with %v", err)
		}
	})
	t.Run("refused", func(t *testing.T) {
		if _, err := pool.New[int, int](n, "none", pool.Options{}); !errors.Is(err, node.ErrNoCapableNode) {
			t.Errorf("an unknown function: %v", err)
		}
		if _, err := pool.New[int, int](n, "square", pool.Options{Nodes: 4}); !errors.Is(err, node.ErrNoCapableNode) ||
			!strings.Contains(err.Error(), "start the same program") {
			t.Errorf("too few nodes: %v", err)
		}
		p := newPool[int, int](t, n, "raw", pool.Options{})
		if _, err := p.Apply(ctx, 1); err == nil || !strings.Contains(err.Error(), "MapFunc") {
			t.Errorf("a function without types: %v", err)
		}
		q := newPool[string, int](t, n, "square", pool.Options{})
		if _, err := q.Apply(ctx, "x"); err == nil || !strings.Contains(err.Error(), "decoding") {
			t.Errorf("another type: %v", err)
		}
	})
}

// TestNested checks that a function can wait for its own pool when there is only one slot.
func TestNested(t *testing.T) {
	var at atomic.Pointer[node.Node]
	funcs := map[string]node.Func{
		"square": node.MapFunc(square),
		"sum": node.MapFunc(func(ctx context.Context, n int) (int, error) {
			p, err := pool.New[int, int](at.Load(), "square", pool.Options{})
			if err != nil {
				return 0, err
			}
			defer p.Close()
			values, err := p.Map(ctx, upTo(n))
			sum := 0
			for _, v := range values {
				sum += v
			}
			return sum, err
		}),
	}
	testnet.Simulate(t, testnet.Config{Nodes: 1, Funcs: funcs}, func(t *testing.T, net *testnet.Net) {
		at.Store(net.Node(0))
		p := newPool[int, int](t, net.Node(0), "sum", pool.Options{})
		got, err := p.Map(t.Context(), []int{1, 2, 3, 4})
		if err != nil || !slices.Equal(got, []int{0, 1, 5, 14}) {
			t.Errorf("the sums are %v, %v", got, err)
		}
	})
}

// TestNodesDie kills and stalls nodes in the middle of a map.
func TestNodesDie(t *testing.T) {
	funcs := map[string]node.Func{"slow": node.MapFunc(func(ctx context.Context, n int) (int, error) {
		time.Sleep(10 * time.Millisecond)
		return n, ctx.Err()
	})}
	testnet.Simulate(t, testnet.Config{Nodes: 5, Funcs: funcs}, func(t *testing.T, net *testnet.Net) {
		p := newPool[int, int](t, net.Node(0), "slow", pool.Options{Chunk: 5})
		values := p.MapAsync(t.Context(), upTo(3000))
		time.Sleep(time.Second)
		net.Kill(3)
		net.Hang(4)
		if got, err := values.Get(t.Context()); err != nil || !slices.Equal(got, upTo(3000)) {
			t.Errorf("%d values, %v", len(got), err)
		}
	})
}

// answerVar makes the test binary act as a worker command.
const answerVar = "POOL_TEST_ANSWER"

// answerIfAsked runs the worker, if answerVar is set. Each reply has the call's text, the node and
// the process ID.
func answerIfAsked() {
	if os.Getenv(answerVar) == "" {
		return
	}
	out := bufio.NewWriter(os.Stdout)
	say := func(kind frame.Kind, body string) {
		_, _ = out.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body)+1)), byte(kind)))
		_, _ = out.WriteString(body)
		_ = out.Flush()
	}
	say('H', "")
	for in := bufio.NewReader(os.Stdin); ; {
		kind, body, err := calls.ReadFrame(in)
		if err != nil {
			os.Exit(0)
		}
		text := string(body)
		switch {
		case kind == 'M':
			say('M', "heard "+text)
			continue
		case text == "hang":
			time.Sleep(time.Hour)
		case text == "die":
			fmt.Fprintln(os.Stderr, "last words")
			os.Exit(7)
		}
		time.Sleep(5 * time.Millisecond)
		say('R', fmt.Sprintf("%s %s %d", text, os.Getenv("MESHNODE_NODE"), os.Getpid()))
	}
}
