//go:build e2e

package flow_test

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/frontend/flow"
	"github.com/meshnode/meshnode/internal/frontend/flow/flowtest"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// gnu runs a GNU tool in the C locale. It returns the output, or the diagnostic if the exit status
// is 1.
func gnu(t *testing.T, input, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Env, cmd.Stdin = []string{"LC_ALL=C"}, strings.NewReader(input)
	out, err := cmd.Output()
	var exit *exec.ExitError
	if errors.As(err, &exit) && exit.ExitCode() == 1 {
		return string(exit.Stderr)
	} else if err != nil {
		t.Fatalf("%s %q: %v", name, args, err)
	}
	return string(out)
}

func oneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// randomLines returns up to 30 terminated lines of three short fields.
func randomLines(r *rand.Rand, separator string, zero bool) string {
	end, odd := "\n", "x\x00"
	if zero {
		end, odd = "\x00", "x\ny"
	}
	var b strings.Builder
	for range oneOf(r, 0, 1, 10, 30, 30) {
		for _, after := range []string{separator, separator, end} {
			b.WriteString(oneOf(r, "a", "A", "b", "B", "_", "2K", "1M", "v1.10", "v1.9", "", odd) + after)
		}
	}
	return b.String()
}

func runInMemory(t *testing.T, r *rand.Rand, stages []api.StageSpec, inputs map[string]string) string {
	t.Helper()
	result, err := flowtest.Run(api.JobSpec{Stages: stages, Split: oneOf[int64](r, 7, 50, 1000)}, inputs, nil)
	if err != nil {
		t.Fatalf("inputs %q: %v", inputs, err)
	}
	return result.Text
}

// TestSortFlagsMatchGNU covers -z, -c, -m, -h, -V and separators that are not UTF-8.
func TestSortFlagsMatchGNU(t *testing.T) {
	needs.GNUSort(t)
	r := rand.New(rand.NewPCG(1, 2))
	other := filepath.Join(t.TempDir(), "other")
	for range 80 {
		separator, zero := oneOf(r, " ", ",", "\xa7"), r.IntN(2) == 0
		options := strings.Fields(oneOf(r, "", "-u", "-k2,2", "-k2h -s", "-k2,2V -u", "-rf"))
		if separator != " " {
			options = append(options, "-t", separator)
		}
		flags := slices.Clone(options)
		if zero {
			flags = append(flags, "-z")
		}
		s := flow.Sorting{Name: "s", Source: api.StageSpec{Inputs: []string{"x", "y"}, ZeroTerminated: zero}, Partitions: 1 + r.IntN(3)}
		stages, err := flow.SortLines(s, options)
		if err != nil {
			t.Fatal(err)
		}
		x, y := randomLines(r, separator, zero), randomLines(r, separator, zero)
		sorted := gnu(t, x+y, "sort", flags...)
		if got := runInMemory(t, r, stages, map[string]string{"x": x, "y": y}); got != sorted {
			t.Fatalf("sort %q of %q:\n got %q\nwant %q", flags, x+y, got, sorted)
		}

		x, y = gnu(t, x, "sort", flags...), gnu(t, y, "sort", flags...)
		if err := os.WriteFile(other, []byte(y), 0o600); err != nil {
			t.Fatal(err)
		}
		merged := gnu(t, x, "sort", append(flags, "-m", "-", other)...)
		if got := runInMemory(t, r, stages, map[string]string{"x": x, "y": y}); got != merged {
			t.Fatalf("sort -m %q of %q and %q:\n got %q\nwant %q", flags, x, y, got, merged)
		}

		// GNU sort ends its diagnostic with the line terminator.
		_, want, found := strings.Cut(gnu(t, x+y, "sort", append(flags, "-c")...), " -:")
		if found {
			want = want[:len(want)-1] + "\n"
		}
		if got := runInMemory(t, r, flow.CheckSorted(s, options), map[string]string{"x": x + y, "y": ""}); got != want {
			t.Fatalf("sort -c %q of %q: got %q, want %q", flags, x+y, got, want)
		}
	}
}

// TestJoinFlagsMatchGNU covers --header, -i, -z and arguments that are not UTF-8.
func TestJoinFlagsMatchGNU(t *testing.T) {
	needs.GNUSort(t)
	r, dir := rand.New(rand.NewPCG(3, 4)), t.TempDir()
	for range 150 {
		j := flow.Joining{
			Name: "j", Partitions: 1 + r.IntN(3), Separator: oneOf(r, "", ",", "\xa7"), How: oneOf(r, "inner", "left", "right", "outer"),
			Form: oneOf(r, "", "", "0,1.1,2.1,2.2"), Empty: oneOf(r, "", "\xff"),
			Header: r.IntN(2) == 0, IgnoreCase: r.IntN(2) == 0, Zero: r.IntN(2) == 0,
		}
		j.Only = j.How != "inner" && r.IntN(3) == 0
		flags, sortFlags := gnuFlags(j)
		inputs, end := map[string]string{}, "\n"
		if j.Zero {
			end = "\x00"
		}
		for i, name := range []string{"x", "y"} {
			text, field := randomLines(r, cmp.Or(j.Separator, " "), j.Zero), 1+r.IntN(2)
			inputs[name] = text
			j.Sides[i] = flow.Side{Inputs: []string{name}, Field: field, Bytes: oneOf[int64](r, 100, 1<<30)} // a large side is filtered
			body := 0
			if j.Header {
				body = strings.Index(text, end) + 1
			}
			sorted := text[:body] + gnu(t, text[body:], "sort", append(sortFlags, fmt.Sprintf("-k%d,%d", field, field))...)
			if err := os.WriteFile(filepath.Join(dir, name), []byte(sorted), 0o600); err != nil {
				t.Fatal(err)
			}
			flags = append(flags, fmt.Sprintf("-%d", i+1), fmt.Sprint(field))
		}
		want := gnu(t, "", "join", append(flags, filepath.Join(dir, "x"), filepath.Join(dir, "y"))...)
		if got := runInMemory(t, r, flow.JoinLines(j), inputs); got != want {
			t.Fatalf("join %q of %q:\n got %q\nwant %q", flags, inputs, got, want)
		}
		if j.How == "outer" {
			continue
		}
		got, rows := strings.Split(runInMemory(t, r, flow.BroadcastLines(j), inputs), end), strings.Split(want, end)
		if j.Header && got[0] != rows[0] || !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(rows))) {
			t.Fatalf("join --broadcast %q of %q:\n got %q\nwant %q", flags, inputs, got, rows)
		}
	}
}

// gnuFlags returns the flags for GNU join, and those that sort its input.
func gnuFlags(j flow.Joining) (join, sort []string) {
	join, sort = []string{"--nocheck-order"}, []string{"-s"}
	add := func(set bool, toJoin, toSort string) {
		if set && toJoin != "" {
			join = append(join, toJoin)
		}
		if set && toSort != "" {
			sort = append(sort, toSort)
		}
	}
	unpaired := "-a"
	if j.Only {
		unpaired = "-v"
	}
	add(j.How == "left" || j.How == "outer", unpaired+"1", "")
	add(j.How == "right" || j.How == "outer", unpaired+"2", "")
	add(j.Separator != "", "-t"+j.Separator, "-t"+j.Separator)
	add(j.Separator == "", "", "-b")
	add(j.Form != "", "-o"+j.Form, "")
	add(j.Empty != "", "-e"+j.Empty, "")
	add(j.Header, "--header", "")
	add(j.IgnoreCase, "-i", "-f")
	add(j.Zero, "-z", "-z")
	return join, slices.Clip(sort)
}

func TestJoinHeadersOfSeveralFiles(t *testing.T) {
	j := flow.Joining{Name: "j", How: "left", Separator: ",", Header: true}
	j.Sides = [2]flow.Side{{Inputs: []string{"a", "b"}, Field: 1}, {Inputs: []string{"c"}, Field: 1}}
	for _, stages := range [][]api.StageSpec{flow.JoinLines(j), flow.BroadcastLines(j)} {
		job := api.JobSpec{Stages: stages, Split: 6}
		inputs := map[string]string{"a": "id,n\n1,x\n", "b": "id,n\n2,y\n", "c": "key,m\n2,z\n"}
		if got, err := flowtest.Run(job, inputs, nil); err != nil || got.Text != "id,n,m\n1,x\n2,y,z\n" {
			t.Errorf("equal headers: got %q, %v", got.Text, err)
		}
		inputs["b"] = "n,id\ny,2\n"
		if _, err := flowtest.Run(job, inputs, nil); err == nil || !strings.Contains(err.Error(), "different headers") {
			t.Errorf("different headers: got %v", err)
		}
	}
}
