//go:build e2e

package flow_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/sortkey"
	"github.com/meshnode/meshnode/internal/frontend/flow"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// run runs stages on a node and returns the result.
func run(ctx context.Context, n *node.Node, stages []api.StageSpec) (string, error) {
	job, err := n.Submit(ctx, api.JobSpec{Stages: stages, Copies: 1}, nil)
	if err != nil {
		return "", err
	}
	st, err := n.Wait(ctx, job, nil)
	if err != nil {
		return "", err
	}
	if st.State == protocol.StateFailed {
		return "", fmt.Errorf("the job failed: %s", st.Error)
	}
	var out bytes.Buffer
	_, err = n.Result(ctx, job, &out)
	return out.String(), err
}

// gnuSort returns the output of GNU sort with LC_ALL=C.
func gnuSort(options, files []string) (string, error) {
	cmd := exec.Command("sort", append(slices.Clone(options), files...)...)
	cmd.Env = []string{"LC_ALL=C", "PATH=" + os.Getenv("PATH")}
	out, err := cmd.Output()
	return string(out), err
}

// drawFile draws lines from a small vocabulary, so that many keys and lines are equal.
func drawFile(t *rapid.T) string {
	word := rapid.SampledFrom([]string{"0", "1", "2", "10", "-3", ".5", "a", "A", "b", "", " ", "\t", "x\x00", "\x01", "\xff"})
	line := rapid.Custom(func(t *rapid.T) string {
		return strings.Join(rapid.SliceOfN(word, 0, 4).Draw(t, "words"), rapid.SampledFrom([]string{",", " "}).Draw(t, "between"))
	})
	lines := rapid.SliceOfN(line, 0, 60).Draw(t, "lines")
	if rapid.IntRange(0, 3).Draw(t, "long") == 0 { // longer than a splitter
		lines = append(lines, strings.Repeat("long", 400)+" 1", strings.Repeat("long", 400)+" 0")
	}
	if len(lines) > 0 && rapid.Bool().Draw(t, "heavy") {
		for range 100 { // more than one partition's share
			lines = append(lines, lines[0])
		}
	}
	text := strings.Join(lines, "\n")
	if rapid.Bool().Draw(t, "ends") {
		text += "\n"
	}
	return text
}

func drawOptions(t *rapid.T) []string {
	var options []string
	orders := rapid.SampledFrom([]string{"", "", "n", "nr", "r", "f", "fr"})
	for range rapid.IntRange(0, 2).Draw(t, "keys") {
		from := rapid.IntRange(1, 3).Draw(t, "from")
		options = append(options, fmt.Sprintf("-k%d,%d%s", from, from+rapid.IntRange(0, 1).Draw(t, "fields"), orders.Draw(t, "order")))
	}
	for _, o := range []string{"-n", "-r", "-u", "-s", "-b"} {
		if rapid.IntRange(0, 3).Draw(t, o) == 0 {
			options = append(options, o)
		}
	}
	if rapid.Bool().Draw(t, "separated") {
		options = append(options, "-t,")
	}
	return options
}

// TestMatchesGNUSort compares sorts with random options, partitions and splits with GNU sort.
func TestMatchesGNUSort(t *testing.T) {
	needs.GNUSort(t)
	testnet.Run(t, testnet.Config{Nodes: 1, Slots: 2}, func(t *testing.T, net *testnet.Net) {
		ctx, dir := t.Context(), t.TempDir()
		rapid.Check(t, func(t *rapid.T) {
			var files []string
			var bytes int64
			for i, text := range rapid.SliceOfN(rapid.Custom(drawFile), 1, 3).Draw(t, "files") {
				name := filepath.Join(dir, fmt.Sprint(i))
				if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
				files, bytes = append(files, name), bytes+int64(len(text))
			}
			options := drawOptions(t)
			s := flow.Sorting{
				Name: "sort", Bytes: bytes, Packed: rapid.Bool().Draw(t, "packed"),
				Source:     api.StageSpec{Inputs: files, Split: max(20, bytes/rapid.Int64Range(1, 12).Draw(t, "splits"))},
				Partitions: rapid.IntRange(1, 6).Draw(t, "partitions"),
			}
			stages, err := flow.SortLines(s, options)
			if err != nil {
				t.Fatal(err)
			}
			got, err := run(ctx, net.Node(0), stages)
			if err != nil {
				t.Fatal(err)
			}
			want, err := gnuSort(options, files)
			if err != nil {
				t.Fatal(err)
			}
			if got != want {
				t.Fatalf("sort %q gave %d bytes, want %d:\n%.300q\n%.300q", options, len(got), len(want), got, want)
			}
		})
	})
}

// TestFixed checks that binary records with newlines are sorted stably.
func TestFixed(t *testing.T) {
	const size, records = 7, 5000
	var data []byte
	for i := range records {
		data = append(data, byte(i), byte(i>>8), '\n', byte(i*7%11), 0, byte(i*i%13), '\t')
	}
	testnet.Run(t, testnet.Config{Nodes: 1, Slots: 2}, func(t *testing.T, net *testnet.Net) {
		file := filepath.Join(t.TempDir(), "records")
		if err := os.WriteFile(file, data, 0o600); err != nil {
			t.Fatal(err)
		}
		s := flow.Sorting{Name: "sort", Bytes: int64(len(data)), Partitions: 3, Source: api.StageSpec{Inputs: []string{file}, Split: 1000}}
		stages, err := flow.SortFixed(s, sortkey.Fixed{Size: size, Offset: 3, Length: 3})
		if err != nil {
			t.Fatal(err)
		}
		got, err := run(t.Context(), net.Node(0), stages)
		if err != nil {
			t.Fatal(err)
		}
		var want []string
		for i := range records {
			want = append(want, string(data[i*size:(i+1)*size]))
		}
		slices.SortStableFunc(want, func(a, b string) int { return strings.Compare(a[3:6], b[3:6]) })
		if got != strings.Join(want, "") {
			t.Error("the records are not in order")
		}
	})
}

func TestPartitions(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		bytes int64
		slots int
		want  int
	}{
		{0, 8, 1}, {1, 8, 1}, {20 * mib, 8, 2}, {64 * mib, 8, 8}, {200 * mib, 2, 6}, {1000 * mib, 8, 32}, {1 << 50, 8, 512}, {1 << 50, 0, 512},
		{10 * mib, 10000, 1},
	} {
		if got := flow.Partitions(c.bytes, c.slots); got != c.want {
			t.Errorf("%d bytes on %d slots: %d partitions, want %d", c.bytes, c.slots, got, c.want)
		}
	}
}
