//go:build e2e

package flow_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/internal/frontend/flow"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/testnet"
)

// gnuJoin sorts two files and joins them with GNU join and LC_ALL=C.
func gnuJoin(dir string, options, files []string, fields [2]int, separator string) (string, error) {
	for i, name := range files {
		sorting := []string{"-s", "-b", fmt.Sprintf("-k%d,%d", fields[i], fields[i])}
		if separator != "" {
			sorting = []string{"-s", "-t" + separator, sorting[2]}
		}
		sorted, err := gnuSort(sorting, []string{name})
		if err != nil {
			return "", err
		}
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("sorted%d", i)), []byte(sorted), 0o600); err != nil {
			return "", err
		}
	}
	cmd := exec.Command("join", append(slices.Clone(options), filepath.Join(dir, "sorted0"), filepath.Join(dir, "sorted1"))...)
	cmd.Env = []string{"LC_ALL=C", "PATH=" + os.Getenv("PATH")}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, stderr.String())
	}
	return string(out), err
}

// TestMatchesGNUJoin compares joins with random options and partitions with GNU join.
func TestMatchesGNUJoin(t *testing.T) {
	needs.GNUSort(t)
	testnet.Run(t, testnet.Config{Nodes: 1, Slots: 2}, func(t *testing.T, net *testnet.Net) {
		ctx, dir := t.Context(), t.TempDir()
		rapid.Check(t, func(t *rapid.T) {
			var files []string
			j := flow.Joining{
				Name: "join", Partitions: rapid.IntRange(1, 5).Draw(t, "partitions"),
				Separator: rapid.SampledFrom([]string{"", ","}).Draw(t, "separator"),
				How:       rapid.SampledFrom([]string{"inner", "left", "right", "outer"}).Draw(t, "how"),
				Form:      rapid.SampledFrom([]string{"", "", "0", "1.1,2.3 0,1.2,2.1", "2.2"}).Draw(t, "form"),
				Empty:     rapid.SampledFrom([]string{"", "", "none"}).Draw(t, "empty"),
			}
			j.Only = j.How != "inner" && rapid.Bool().Draw(t, "only")
			var fields [2]int
			for i := range j.Sides {
				text := drawFile(t)
				name := filepath.Join(dir, fmt.Sprint(i))
				if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
				fields[i] = rapid.IntRange(1, 3).Draw(t, "field")
				files = append(files, name)
				bytes := rapid.SampledFrom([]int64{int64(len(text)), 1 << 30}).Draw(t, "bytes") // a large side is filtered
				j.Sides[i] = flow.Side{Inputs: []string{name}, Bytes: bytes, Field: fields[i]}
			}
			options := []string{"-1", fmt.Sprint(fields[0]), "-2", fmt.Sprint(fields[1])}
			if j.Separator != "" {
				options = append(options, "-t", j.Separator)
			}
			options = append(options, map[string][]string{"left": {"-a1"}, "right": {"-a2"}, "outer": {"-a1", "-a2"}}[j.How]...)
			if j.Only {
				options = append(options, map[string][]string{"left": {"-v1"}, "right": {"-v2"}, "outer": {"-v1", "-v2"}}[j.How]...)
			}
			if j.Form != "" {
				options = append(options, "-o", strings.ReplaceAll(j.Form, " ", ","))
			}
			if j.Empty != "" {
				options = append(options, "-e", j.Empty)
			}
			got, err := run(ctx, net.Node(0), flow.JoinLines(j))
			if err != nil {
				t.Fatal(err)
			}
			want, err := gnuJoin(dir, options, files, fields, j.Separator)
			if err != nil {
				t.Fatal(err)
			}
			if got != want {
				t.Fatalf("join %q gave %d bytes, want %d:\n%.400q\n%.400q", strings.Join(options, " "), len(got), len(want), got, want)
			}
			if j.How == "outer" {
				return
			}
			got, err = run(ctx, net.Node(0), flow.BroadcastLines(j))
			if err != nil || !slices.Equal(slices.Sorted(strings.Lines(got)), slices.Sorted(strings.Lines(want))) {
				t.Fatalf("join %q by broadcast gave other rows, %v:\n%.400q\n%.400q", strings.Join(options, " "), err, got, want)
			}
		})
	})
}

// TestJoinFilters checks that a much larger side is filtered, unless its unmatched lines are
// wanted.
func TestJoinFilters(t *testing.T) {
	t.Parallel()
	const small, large = 1 << 20, 1 << 30
	for _, test := range []struct {
		how    string
		bytes  [2]int64
		filter string // the stage that builds the filter
	}{
		{"inner", [2]int64{large, small}, "j-keys2"},
		{"inner", [2]int64{small, large}, "j-keys1"},
		{"inner", [2]int64{large, large}, ""},
		{"inner", [2]int64{small, small}, ""},
		{"left", [2]int64{large, small}, ""},
		{"left", [2]int64{small, large}, "j-keys1"},
		{"right", [2]int64{large, small}, "j-keys2"},
		{"right", [2]int64{small, large}, ""},
		{"outer", [2]int64{large, small}, ""},
	} {
		j := flow.Joining{Name: "j", How: test.how, Partitions: 3}
		for i, bytes := range test.bytes {
			j.Sides[i] = flow.Side{Inputs: []string{"x"}, Bytes: bytes, Field: 1}
		}
		made := ""
		for _, s := range flow.JoinLines(j) {
			if strings.HasPrefix(s.Name, "j-keys") && !strings.HasSuffix(s.Name, "-split") {
				made += s.Name
			}
		}
		if made != test.filter {
			t.Errorf("%s join of %v bytes is filtered by %q, not %q", test.how, test.bytes, made, test.filter)
		}
	}
}
