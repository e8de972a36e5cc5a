package kill

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
)

func TestUsageErrors(t *testing.T) {
	for _, c := range []struct{ args, wantText string }{
		{"--nodes 4", "--nodes must be 5"},
		{"--cases frob", `unknown case "frob"`},
		{"--nodes 6 --cases third", "needs --nodes 10"},
		{"--at 99", "percent"},
		{"--tasks 1", "--tasks must be 10"},
		{"--cases cut-steward0", "needs --net namespaces"},
		{"--net wifi", "--net must be"},
		{"--net namespaces --nodes 33", "at most 32"},
		{"--warmup -1", "--warmup must be"},
		{"now", "unexpected argument"},
		{"--frob", "not defined"},
	} {
		var stdout, stderr bytes.Buffer
		if status := suite.Run(t.Context(), strings.Fields(c.args), &stdout, &stderr); status != 2 || !strings.Contains(stderr.String(), c.wantText) {
			t.Errorf("%s: status %d, stderr %q", c.args, status, stderr.String())
		}
	}
	var stdout, stderr bytes.Buffer
	if status := suite.Run(t.Context(), []string{"--help"}, &stdout, &stderr); status != 0 || !strings.Contains(stderr.String(), "stop-submitter") {
		t.Errorf("--help: status %d, stderr %q", status, stderr.String())
	}
}

// TestVictims checks which nodes each case fails.
func TestVictims(t *testing.T) {
	r := roles{nodes: 10, submitter: 9, stewards: []int{4, 9, 1}, busy: []int{1, 9, 3, 2, 4, 5}}
	for _, c := range []struct {
		name string
		want [][]int
	}{
		{"none", nil}, {"worker", [][]int{{3}}}, {"submitter", [][]int{{9}}}, {"steward2", [][]int{{1}}},
		{"stewards", [][]int{{4}, {9}}}, {"third", [][]int{{9, 4, 1}}}, {"pause", [][]int{{9, 4, 1}}},
		{"partition", [][]int{{9, 4, 1}}}, {"stewards-back", [][]int{{4}, {9}}}, {"all-stewards", [][]int{{4, 9, 1}}}, {"one-way", [][]int{{4}}},
	} {
		list, err := selectCases(c.name, r.nodes, cluster.InNamespaces, false)
		if err != nil {
			t.Fatal(err)
		}
		got := list[len(list)-1].victims(r)
		if g, w := mustJSON(t, got), mustJSON(t, c.want); g != w {
			t.Errorf("%s: victims %s, want %s", c.name, g, w)
		}
	}
}

func mustJSON(t *testing.T, v any) string {
	t.Helper()
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// TestCompare checks each trial's baseline and expected makespan.
func TestCompare(t *testing.T) {
	results := []result{
		{Case: baselineCase, Finished: true, Makespan: 4, FaultAt: 2},
		{Case: "worker", Finished: true, Makespan: 6, FaultAt: 2, Victims: []string{"n1"}},
		{Case: baselineCase, Finished: true, Makespan: 6, FaultAt: 2},
		{Case: "third", Finished: true, Makespan: 7, FaultAt: 3, Victims: []string{"n1", "n2"}},
		{Case: baselineCase, Makespan: 90, FaultAt: 3}, // did not finish
	}
	compare(options{list: scenarios(), nodes: 4, away: 15 * time.Second}, results)
	for i, want := range []struct{ free, expected float64 }{{4, 4}, {5, 6}, {6, 6}, {6, 9}, {0, 0}} {
		if r := results[i]; r.Free != want.free || r.Expected != want.expected {
			t.Errorf("trial %d is compared with %.2f and %.2f, want %.2f and %.2f", i, r.Free, r.Expected, want.free, want.expected)
		}
	}
}

// TestCapacityLeft checks the expected makespan while nodes are unavailable.
func TestCapacityLeft(t *testing.T) {
	for _, c := range []struct {
		work        float64
		nodes, gone int
		away, want  float64
	}{{6, 4, 0, 15, 6}, {6, 4, 1, 15, 8}, {6, 4, 1, 4, 7}, {6, 4, 1, 0, 6}, {6, 4, 4, 15, 6}, {-1, 4, 1, 15, -1}} {
		if got := capacityLeft(c.work, c.nodes, c.gone, c.away); got != c.want {
			t.Errorf("%+v: %.2f", c, got)
		}
	}
}

// TestMissed checks that every kind of target can be both met and missed.
func TestMissed(t *testing.T) {
	s := scenario{name: "worker", fault: killed, target: target{capacity: 1.15, over: 3, overCapacity: 3, noticed: 0.5}}
	good := result{Case: "worker", Outcome: outcomeRight, Makespan: 5, Free: 5, Expected: 5, Noticed: 0.1, Accepted: 0.1}
	for wantText, spoil := range map[string]func(*result){
		"":                          func(*result) {},
		"the outcome is silent":     func(r *result) { r.Outcome = outcomeSilent },
		"the outcome is said":       func(r *result) { r.Outcome = outcomeExplained },
		"2 finished results":        func(r *result) { r.Lost = 2 },
		"ratio on the capacity":     func(r *result) { r.Expected = 4 },
		"over the run without":      func(r *result) { r.Free = 1 },
		"over the run on the":       func(r *result) { r.Expected = 1 },
		"fault was detected":        func(r *result) { r.Noticed = 2 },
		"detected: unknown in 1 of": func(r *result) { r.Noticed = never },
		"accepted new work":         func(r *result) { r.Accepted = 2 },
	} {
		r := good
		spoil(&r)
		got := strings.Join(missed([]scenario{s}, []result{r}), "\n")
		if (wantText == "") != (got == "") || !strings.Contains(got, wantText) {
			t.Errorf("%q is missing in %q", wantText, got)
		}
	}
}

// TestProblemsFailTheRun checks that a trial with a problem is an error, even without --check.
func TestProblemsFailTheRun(t *testing.T) {
	o := options{list: []scenario{{name: "worker", fault: killed}, {name: "all-stewards", fault: killed, mayLose: true}}}
	for _, c := range []struct {
		trial result
		fails bool
	}{
		{result{Case: "worker", Outcome: outcomeRight}, false},
		{result{Case: "worker", Outcome: outcomeRight, Problem: "the job ended before the last fault", incomplete: true}, true},
		{result{Case: "worker", Outcome: outcomeRight, Problem: "a node did not rejoin"}, true},
		{result{Case: "all-stewards", Outcome: outcomeExplained, Problem: "the job was not done"}, false},
		{result{Case: "all-stewards", Outcome: outcomeExplained, Problem: "the job failed before the fault", incomplete: true}, true},
	} {
		err := printResults(io.Discard, o, []result{c.trial})
		if (err != nil) != c.fails || err != nil && !strings.Contains(err.Error(), c.trial.Problem) {
			t.Errorf("%s: got error %v, want failure: %t", c.trial.line(), err, c.fails)
		}
	}
}

func TestCountRuns(t *testing.T) {
	w, err := newWorkload(t.TempDir(), "w", 3, 1, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(w.runs, []byte("0\n1\n1\n1.\n2\n0.\n0\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	got, err := w.countRuns()
	if want := (runCounts{starts: 5, again: 2, redone: 1}); err != nil || got != want {
		t.Errorf("%+v, %v, want %+v", got, err, want)
	}
}
