package dataset

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

type words struct {
	Path    string
	Minimum int
}

var (
	counted = Define("test-words", func(f *Flow, w words) Set[Pair[string, int]] {
		seen := f.Counter("words")
		all := FlatMap(Text(f, w.Path, Split(64)), func(line string) []string {
			found := strings.Fields(line)
			seen.Add(int64(len(found)))
			return found
		})
		ones := Map(all, func(word string) Pair[string, int] { return PairOf(word, 1) })
		return ReduceByKey(ones, func(a, b int) int { return a + b }, Partitions(3))
	})
	frequent = Define("test-frequent", func(f *Flow, of Handle[Pair[string, int]]) Set[string] {
		// Both sides are already partitioned by key, so there is no shuffle.
		twice := Join(From(f, of), From(f, of))
		return Keys(Filter(twice, func(p Pair[string, Joined[int, int]]) bool { return p.Value.Left+p.Value.Right >= 4 }))
	})
	mistaken = Define("test-mistaken", func(f *Flow, of Handle[Pair[string, int64]]) Set[int64] { return Values(From(f, of)) })
	failing  = Define("test-failing", func(f *Flow, how string) Set[int] {
		return TryMap(Map(Of(f, []int{1, 2, 0}), func(v int) int {
			if how == "panic" {
				return 6 / v
			}
			return v
		}, Named("divide")), func(v int) (int, error) {
			if v == 0 {
				return 0, errors.New("it is naught")
			}
			return v, nil
		}, Named("look"))
	})
	different = Define("test-different", func(f *Flow, _ string) Set[int] {
		s := Of(f, []int{1})
		for range built.Add(1) {
			s = Map(s, func(v int) int { return v })
		}
		return s
	})
	built atomic.Int32
)

// TestOnMesh runs pipelines inside several nodes that have registered them.
func TestOnMesh(t *testing.T) {
	needs.NotShort(t, "the test starts nodes")
	testnet.Run(t, testnet.Config{Nodes: 3, Funcs: Funcs()}, func(t *testing.T, net *testnet.Net) {
		exercise(t, Embedded(net.Node(1)), Embedded(net.Node(2)))
	})
}

// exercise runs pipelines through two nodes of a mesh, and calls the methods of Result.
func exercise(t *testing.T, mesh, other *Mesh) {
	ctx, dir := t.Context(), t.TempDir()
	path := filepath.Join(dir, "text")
	if err := os.WriteFile(path, []byte(strings.Repeat("a b a\nc\n", 40)), 0o600); err != nil {
		t.Fatal(err)
	}
	result, err := counted.RunOn(ctx, mesh, words{Path: path})
	if err != nil {
		t.Fatal(err)
	}
	all, err := result.Collect(ctx)
	if err != nil {
		t.Fatal(err)
	}
	counts := []Pair[string, int]{{"a", 80}, {"b", 40}, {"c", 40}}
	want(t, "counts", all, counts)
	elsewhere := counted.AttachOn(other, result.Job)
	if first, err := elsewhere.Take(ctx, 2); err != nil || !slices.Equal(first, all[:2]) {
		t.Errorf("the first two are %v, %v", first, err)
	}
	if count, err := elsewhere.Count(ctx); err != nil || count != 3 {
		t.Errorf("%d elements, %v", count, err)
	}
	if counters, err := result.Counters(ctx); err != nil || counters["words"] != 160 {
		t.Errorf("the counters are %v, %v", counters, err)
	}
	checkSaved(t, result, filepath.Join(dir, "saved"))

	strict, err := counted.With(func(s *node.JobSpec) { s.Mode, s.Copies = protocol.Strict, 2 }).RunOn(ctx, mesh, words{Path: path})
	if err != nil {
		t.Fatal(err)
	}
	if again, err := strict.Collect(ctx); err != nil || !slices.Equal(again, all) {
		t.Errorf("the strict job gave %v, %v", again, err)
	}

	handle, err := result.Handle(ctx)
	if err != nil || handle.Partitions != 3 || !handle.Hashed {
		t.Fatalf("the handle is %+v, %v", handle, err)
	}
	often, err := frequent.RunOn(ctx, other, handle)
	if err != nil {
		t.Fatal(err)
	}
	keys, err := often.Collect(ctx)
	if err != nil {
		t.Fatal(err)
	}
	want(t, "frequent words", keys, []string{"a", "b", "c"})
	_, err = mistaken.RunOn(ctx, mesh, Handle[Pair[string, int64]](handle))
	mustSay(t, err, node.ErrJobFailed, "has elements of type dataset.Pair[string,int], not dataset.Pair[string,int64]")

	_, err = failing.RunOn(ctx, mesh, "panic")
	mustSay(t, err, node.ErrJobFailed, `the function of "divide" (Map at mesh_test.go:`, "panicked: runtime error: integer divide by zero")
	_, err = failing.RunOn(ctx, mesh, "error")
	mustSay(t, err, node.ErrJobFailed, `"look" (TryMap at mesh_test.go:`, "it is naught")
	built.Add(100) // a new worker process counts from 0
	_, err = different.RunOn(ctx, mesh, "")
	mustSay(t, err, node.ErrJobFailed, `the pipeline "test-different" has other stages here than where it was submitted`)
}

func checkSaved(t *testing.T, r *Result[Pair[string, int]], dir string) {
	t.Helper()
	if err := r.SaveText(t.Context(), dir); err != nil {
		t.Fatal(err)
	}
	var lines []string
	for i := range 3 {
		content, err := os.ReadFile(filepath.Join(dir, fmt.Sprintf("part-%05d", i)))
		if err != nil {
			t.Fatal(err)
		}
		lines = append(lines, strings.Split(strings.TrimSuffix(string(content), "\n"), "\n")...)
	}
	lines = slices.DeleteFunc(lines, func(s string) bool { return s == "" })
	slices.Sort(lines)
	if want := []string{"a\t80", "b\t40", "c\t40"}; !slices.Equal(lines, want) {
		t.Errorf("saved as %q, want %q", lines, want)
	}
	if err := r.SaveText(t.Context(), dir); !errors.Is(err, os.ErrExist) {
		t.Errorf("saved over what was there: %v", err)
	}
}

// mustSay checks that err wraps kind and contains the texts.
func mustSay(t *testing.T, err, kind error, texts ...string) {
	t.Helper()
	if !errors.Is(err, kind) {
		t.Errorf("it is not %q: %v", kind, err)
		return
	}
	for _, text := range texts {
		if !strings.Contains(err.Error(), text) {
			t.Errorf("%q does not say %q", err, text)
		}
	}
}

// TestUnknownPipeline submits a pipeline that no node has.
func TestUnknownPipeline(t *testing.T) {
	needs.NotShort(t, "the test starts nodes")
	testnet.Run(t, testnet.Config{Nodes: 1}, func(t *testing.T, net *testnet.Net) {
		_, err := failing.Run(t.Context(), net.Node(0), "")
		mustSay(t, err, node.ErrNoCapableNode, "--allow-exec")

		defer self.Store(self.Swap(nil)) // as in a program that does not call Init
		_, err = failing.Run(t.Context(), net.Node(0), "")
		mustSay(t, err, node.ErrNoCapableNode, `no live node has a function "test-failing" registered`, "Config.Funcs", "dataset.Init")
		_, err = failing.RunOn(t.Context(), connect(t, net.Node(0)), "")
		mustSay(t, err, node.ErrInput, "main must first call dataset.Init")
	})
}
