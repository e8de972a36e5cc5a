package dataset

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"go.uber.org/goleak"
	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/record"
	"github.com/meshnode/meshnode/internal/frontend/flow/flowtest"
	"github.com/meshnode/meshnode/internal/server/nodeapi"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func TestMain(m *testing.M) {
	beforeInit()
	Init()
	goleak.VerifyTestMain(m)
}

// fataler is a testing.T or a rapid.T.
type fataler interface {
	Helper()
	Fatalf(format string, args ...any)
}

// tried is the output of a pipeline that ran in this process.
type tried[T any] struct {
	all   []T
	parts [][]T
	plan  string
}

// try runs a pipeline without a network.
func try[T any](t fataler, inputs map[string]string, build func(f *Flow) Set[T]) tried[T] {
	t.Helper()
	out, err := attempt(inputs, build)
	if err != nil {
		t.Fatalf("the pipeline fails: %v", err)
	}
	return out
}

func attempt[T any](inputs map[string]string, build func(f *Flow) Set[T]) (out tried[T], err error) {
	p := &Pipeline[string, T]{name: "test", build: func(f *Flow, _ string) Set[T] { return build(f) }}
	spec, m, err := p.spec("", func(protocol.CID) ([]protocol.CID, error) { return nil, nil })
	if err != nil {
		return out, err
	}
	out.plan = (&Plan{p.name, m.stages}).String()
	spec.Split = 64
	result, err := flowtest.Run(spec, inputs, map[string]task.Func{"test": task.Func(p.serve)})
	if err != nil {
		return out, err
	}
	c, err := recordsOf[T]()
	if err != nil {
		return out, err
	}
	out.parts = make([][]T, len(result.Parts))
	err = split(strings.NewReader(result.Text), func(partition int, rec record.Record) error {
		v, err := c.decode(rec)
		out.all, out.parts[partition] = append(out.all, v), append(out.parts[partition], v)
		return err
	})
	return out, err
}

// want compares two lists, ignoring their order.
func want[T any](t fataler, what string, got, want []T) {
	t.Helper()
	if a, b := sorted(got), sorted(want); !slices.Equal(a, b) {
		t.Fatalf("%s: %d elements\n%.2000q\nwant %d\n%.2000q", what, len(a), a, len(b), b)
	}
}

// sorted returns the Go syntax of each value, sorted.
func sorted[T any](list []T) []string {
	out := make([]string, len(list))
	for i, v := range list {
		out[i] = fmt.Sprintf("%#v", v)
	}
	slices.Sort(out)
	return out
}

// drawPairs draws pairs with awkward keys: few or many, all equal, or with tabs, NULs, newlines and
// invalid UTF-8.
func drawPairs(t *rapid.T, label string) []Pair[string, int] {
	keys := rapid.SampledFrom([]string{"", "a", "b", "ab", "a\tb", "\x00", "\x00\x00", "\n", "\xff\xfe", "a\x00b", "\t", "ä", "\x00\x01"})
	switch rapid.IntRange(0, 3).Draw(t, label+" kind") {
	case 0:
		keys = rapid.Custom(func(t *rapid.T) string { return string(rapid.SliceOfN(rapid.Byte(), 0, 3).Draw(t, "key")) })
	case 1:
		keys = rapid.Just("giant\x00\tkey")
	}
	return rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Pair[string, int] {
		return PairOf(keys.Draw(t, "key"), rapid.IntRange(-3, 1000).Draw(t, "value"))
	}), 0, 60).Draw(t, label)
}

// group returns the values of each key.
func group[K comparable, V any](pairs []Pair[K, V]) map[K][]V {
	out := map[K][]V{}
	for _, p := range pairs {
		out[p.Key] = append(out[p.Key], p.Value)
	}
	return out
}

// brokenVar names a directory. A copy of the test binary below it does not start.
const brokenVar = "TEST_BROKEN_BELOW"

// beforeInit stands for a program's package initialization, and for the dynamic loader.
func beforeInit() {
	if os.Getenv("MESHNODE_WORKER") == "" {
		return
	}
	fmt.Println("initializing")
	if dir := os.Getenv(brokenVar); dir != "" && strings.HasPrefix(os.Args[0], dir) {
		fmt.Fprintln(os.Stderr, "error while loading shared libraries: libgone.so")
		syscall.Exit(127) // like the loader, it runs none of the exit hooks of Go
	}
}

// connect serves a node's socket and connects to it.
func connect(t *testing.T, n *node.Node) *Mesh {
	t.Helper()
	server, err := nodeapi.Listen(n, n.Status().Dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- server.Run(ctx) }()
	mesh, err := Connect(n.Status().Dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		stop()
		if err := errors.Join(mesh.Close(), <-served, server.Close()); err != nil {
			t.Error(err)
		}
	})
	return mesh
}
