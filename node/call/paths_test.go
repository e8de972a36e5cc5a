package call_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/pool/calls"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/node/pool"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// path is one way to call a function with items. A failed item has an error in place of its value.
type path struct {
	tries int // by default
	call  func(ctx context.Context, n *node.Node, f *call.Func[int, string], items []int, limit time.Duration) ([]string, error)
}

func timeout(limit time.Duration) (o call.Option) {
	if limit > 0 {
		return call.Timeout(limit)
	}
	return o
}

var paths = map[string]path{
	"Submit": {3, func(ctx context.Context, n *node.Node, f *call.Func[int, string], items []int, limit time.Duration) ([]string, error) {
		return fanout.Map(ctx, len(items), items, func(ctx context.Context, item int) (string, error) { return run(ctx, f, n, item, timeout(limit)) })
	}},
	"Map": {3, func(ctx context.Context, n *node.Node, f *call.Func[int, string], items []int, limit time.Duration) ([]string, error) {
		return f.Map(ctx, n, items, timeout(limit))
	}},
	"node.Map": {3, func(ctx context.Context, n *node.Node, f *call.Func[int, string], items []int, limit time.Duration) ([]string, error) {
		return node.MapWith[int, string](ctx, n, f.Name(), items, node.MapOptions{Limit: limit})
	}},
	"node.Map as a job": {3, func(ctx context.Context, n *node.Node, f *call.Func[int, string], items []int, limit time.Duration) ([]string, error) {
		return node.MapWith[int, string](ctx, n, "lines-"+f.Name(), items, node.MapOptions{Limit: limit})
	}},
	"pool": {1, func(ctx context.Context, n *node.Node, f *call.Func[int, string], items []int, limit time.Duration) ([]string, error) {
		p, err := pool.New[int, string](n, f.Name(), pool.Options{Limit: limit})
		if err != nil {
			return nil, err
		}
		defer p.Close()
		return p.Map(ctx, items)
	}},
}

// withLines adds a twin of each function that answers no calls, so that a map of it becomes a job.
func withLines(funcs map[string]node.Func) map[string]node.Func {
	for name, f := range maps.Clone(funcs) {
		funcs["lines-"+name] = func(ctx context.Context, in io.Reader, out, log io.Writer) error {
			if calls.BatchOf(ctx) != nil {
				return nil
			}
			return f(ctx, in, out, log)
		}
	}
	return funcs
}

// The items of TestEveryPath that do not simply succeed.
const (
	failsAlways = -1 - iota
	failsForGood
	panics
	hangs
	tellsTrace
	flaky = 100 // and those above it
)

func TestEveryPath(t *testing.T) {
	for name, p := range paths {
		t.Run(name, func(t *testing.T) {
			var runs tally
			var release chan struct{}
			f := call.Define("f@1", func(ctx context.Context, item int) (string, error) {
				attempt := runs.add(ctx, item)
				switch item {
				case failsAlways:
					return "", fmt.Errorf("attempt %d is out of luck", call.Attempt(ctx))
				case failsForGood:
					return "", fmt.Errorf("wrapped: %w", call.Permanent(errors.New("no such order")))
				case panics:
					return []string{}[attempt], nil
				case hangs:
					<-release
				case tellsTrace:
					return trace.SpanContextFromContext(ctx).TraceID().String(), nil
				}
				if err := nap(ctx, time.Second); err != nil || item >= flaky && attempt == 1 {
					return "", errors.New("not yet")
				}
				return strconv.Itoa(item), nil
			})
			cfg := testnet.Config{Nodes: 3, Slots: 4, Funcs: withLines(call.Funcs(f))}
			testnet.Simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
				release = make(chan struct{})
				defer close(release)
				checkPath(t, p, &runs, func(ctx context.Context, limit time.Duration, items ...int) ([]string, error) {
					ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
					defer cancel()
					return p.call(ctx, net.Node(0), f, items, limit)
				})
			})
		})
	}
}

func checkPath(t *testing.T, p path, runs *tally, callWith func(context.Context, time.Duration, ...int) ([]string, error)) {
	ctx := t.Context()
	if got, err := callWith(ctx, 0, 3, 1, 2); err != nil || !slices.Equal(got, []string{"3", "1", "2"}) {
		t.Errorf("got %v, %v", got, err)
	}

	for _, tt := range []struct {
		item, runs int
		text, log  string
	}{
		{failsAlways, p.tries, fmt.Sprintf("attempt %d is out of luck", p.tries), ""},
		{failsForGood, 1, "wrapped: no such order", ""},
		{panics, p.tries, "index out of range", "paths_test.go"},
	} {
		_, err := callWith(ctx, 0, tt.item)
		failed, ok := errors.AsType[*call.Error](err)
		if !ok || !errors.Is(err, api.ErrJobFailed) || !strings.Contains(failed.Text, tt.text) || !strings.Contains(failed.Log, tt.log) {
			t.Errorf("got %v, want an error with %q", err, tt.text)
		}
		if runs.runs(tt.item) != tt.runs || runs.distinctNodes(tt.item) != tt.runs {
			t.Errorf("%q: %d runs on %d nodes, want %d", tt.text, runs.runs(tt.item), runs.distinctNodes(tt.item), tt.runs)
		}
	}

	if _, err := callWith(ctx, time.Second, hangs); !errors.Is(err, api.ErrJobFailed) || !strings.Contains(err.Error(), "longer than its limit of 1s") {
		t.Errorf("a function that ignores its context: %v", err)
	}

	span := trace.NewSpanContext(trace.SpanContextConfig{TraceID: trace.TraceID{7}, SpanID: trace.SpanID{8}})
	got, err := callWith(trace.ContextWithSpanContext(ctx, span), 0, tellsTrace)
	if err != nil || got[0] != span.TraceID().String() {
		t.Errorf("the function is in the trace %v, %v", got, err)
	}

	if p.tries > 1 {
		items, began := upTo(flaky + 36)[flaky:], time.Now()
		got, err := callWith(ctx, 0, items...)
		repeated := slices.ContainsFunc(items, func(item int) bool { return runs.runs(item) != 2 })
		if took := time.Since(began); err != nil || len(got) != len(items) || repeated || took > 15*time.Second {
			t.Errorf("72 calls of 1 s on 12 slots took %v; too many calls: %v; %v", took, repeated, err)
		}
	}
}

func TestStageWithoutInput(t *testing.T) {
	funcs := call.Funcs(versioned("typed@1", 1))
	funcs["greet@1"] = func(ctx context.Context, _ io.Reader, out, _ io.Writer) error {
		_, err := fmt.Fprintln(out, node.Of(ctx).Index)
		return err
	}
	simulateWith(t, testnet.Config{Nodes: 1, Funcs: funcs}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		n := net.Node(0)
		resultOf := func(name string) (string, error) {
			stage := node.StageSpec{Name: "generate", Tasks: 3, Steps: []node.ProgramSpec{{Kind: protocol.Func, Func: name}}}
			job := must(n.Submit(ctx, node.JobSpec{Stages: []node.StageSpec{stage}}, nil))(t)
			must(n.Wait(ctx, job, nil))(t)
			var result strings.Builder
			_, err := n.Result(ctx, job, &result)
			return result.String(), err
		}
		if got, err := resultOf("greet@1"); got != "0\n1\n2\n" || err != nil {
			t.Errorf("got %q, %v", got, err)
		}
		if got, err := resultOf("typed@1"); err == nil || !strings.Contains(err.Error(), "needs items") {
			t.Errorf("a typed function gives %q, %v", got, err)
		}
	})
}
