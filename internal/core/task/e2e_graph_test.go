//go:build e2e

package task_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/internal/core/task"
	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
	"github.com/meshnode/meshnode/protocol"
)

// TestTotalSort samples, partitions and sorts lines. For any sizes, with or without compression,
// the result must equal a stable sort of the whole input.
func TestTotalSort(t *testing.T) {
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		line := rapid.StringMatching(`[ab]{0,2}\x00?\xff?[0-9]{0,3}`)
		lines := rapid.SliceOfN(line, 0, 200).Draw(t, "lines")
		if rapid.IntRange(0, 3).Draw(t, "heavy") == 0 {
			lines = append(lines, slices.Repeat([]string{"b heavy"}, 300)...)
		}
		parts := rapid.IntRange(1, 6).Draw(t, "partitions")
		by := rapid.SampledFrom([]protocol.Partitioner{protocol.ByRange, protocol.BySpread}).Draw(t, "by")
		packed := rapid.Bool().Draw(t, "packed")
		b := newBlocks()
		r := task.NewRunner(task.Config{Store: b, Inputs: b, Dir: dir, SortMemory: rapid.Int64Range(1, 1<<22).Draw(t, "memory")})
		keys := op("keys", `{"options": ["-s", "-k1.1,1.2"]}`)
		m := b.flow(t, []string{strings.Join(lines, "\n")}, rapid.Int64Range(5, 500).Draw(t, "split"),
			protocol.Stage{Pairs: true, Steps: steps(keys, op("pick", `{"max": 10, "format": "pairs"}`))},
			protocol.Stage{Pairs: true, From: []int{0}, Width: protocol.MaxInputs,
				Steps: steps(op("splitters", fmt.Sprintf(`{"partitions": %d, "format": "pairs"}`, parts)))},
			protocol.Stage{Pairs: true, Packed: packed, Beside: []int{1}, Partitions: parts, By: by, Steps: steps(keys)},
			protocol.Stage{Kind: protocol.ReduceStage, From: []int{2}, Steps: steps(op("values", `{}`))})
		got := b.read(t, runAll(t, r, m).Result)
		if n := len(lines); n > 0 && lines[n-1] == "" { // an empty last line without a newline is not a line
			lines = lines[:n-1]
		}
		slices.SortStableFunc(lines, func(a, b string) int { return strings.Compare(a[:min(2, len(a))], b[:min(2, len(b))]) })
		want := strings.Join(lines, "\n")
		if len(lines) > 0 {
			want += "\n"
		}
		if got != want {
			t.Fatalf("got %q\nwant %q", got, want)
		}
	})
}
