//go:build e2e

package kill

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/bench/internal/suite"
	"github.com/meshnode/meshnode/bench/internal/suite/suitetest"
)

func TestUsageErrors(t *testing.T) {
	for _, c := range []struct{ args, wantText string }{
		{"--nodes 4", "--nodes must be 5"},
		{"--cases frob", `unknown case "frob"`},
		{"--nodes 6 --cases third", "needs --nodes 10"},
		{"--at 99", "--at must be 1 to 90"},
		{"--tasks 1", "--tasks must be 10"},
		{"--cases cut-steward0", "needs --net namespaces"},
		{"--net wifi", "--net must be"},
		{"--net namespaces --nodes 33", "at most 32"},
		{"--warmup -1", "--warmup must be"},
		{"now", "unexpected argument"},
		{"--frob", "not defined"},
	} {
		suitetest.Usage(t, newSuite(), c.args, 2, c.wantText)
	}
	suitetest.Usage(t, newSuite(), "--help", 0, "stop-submitter")
}

// TestVictims checks which nodes each case fails.
func TestVictims(t *testing.T) {
	r := roles{nodes: 10, submitter: 9, coordinators: []int{4, 9, 1}, busy: []int{1, 9, 3, 2, 4, 5}}
	for _, c := range []struct {
		name string
		want [][]int
	}{
		{"none", nil}, {"worker", [][]int{{3}}}, {"submitter", [][]int{{9}}}, {"steward2", [][]int{{1}}},
		{"stewards", [][]int{{4}, {9}}}, {"third", [][]int{{9, 4, 1}}}, {"pause", [][]int{{9, 4, 1}}},
		{"partition", [][]int{{9, 4, 1}}}, {"stewards-back", [][]int{{4}, {9}}}, {"all-stewards", [][]int{{4, 9, 1}}}, {"one-way", [][]int{{4}}},
	} {
		if got := named(c.name).victims(r); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: victims %v, want %v", c.name, got, c.want)
		}
	}
}

func named(name string) scenario {
	all := scenarios()
	return all[slices.IndexFunc(all, func(s scenario) bool { return s.name == name })]
}

func TestBaselinesSurroundFaults(t *testing.T) {
	none, a, b := suite.Case{Name: baselineCase}, suite.Case{Name: "a"}, suite.Case{Name: "b"}
	for want, cases := range map[string][]suite.Case{
		"none0 none1 none2": {none},
		"none0 none1 a1 none2 b1 none3 a2 none4 b2 none5": {a, none, b},
	} {
		var got []string
		for _, step := range plan(suite.Options{Warmup: 1, Repeats: 2}, none, cases)[0] {
			got = append(got, fmt.Sprint(step.Case.Name, step.Run))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// TestCompare checks each trial's baseline and expected makespan.
func TestCompare(t *testing.T) {
	results := []*result{
		{Case: baselineCase, Finished: true, Makespan: 4, FaultAt: 2},
		{Case: "worker", Finished: true, Makespan: 6, FaultAt: 2, Victims: []string{"n1"}},
		{Case: baselineCase, Finished: true, Makespan: 6, FaultAt: 2},
		{Case: "third", Finished: true, Makespan: 7, FaultAt: 3, Victims: []string{"n1", "n2"}},
		{Case: baselineCase, Makespan: 90, FaultAt: 3}, // did not finish
	}
	compare(options{nodes: 4, away: 15 * time.Second}, results)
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
	s := scenario{fault: killed, target: target{capacity: 1.15, over: 3, overCapacity: 3, noticed: 0.5}}
	for wantText, spoil := range map[string]func(*result){
		"":                             func(*result) {},
		"lost: 2":                      func(r *result) { r.Lost = 2 },
		"on the capacity left: 1.25":   func(r *result) { r.Expected = 4 },
		"over (s): 4":                  func(r *result) { r.Free = 1 },
		"over capacity (s): 4":         func(r *result) { r.Expected = 1 },
		"noticed (s): 2":               func(r *result) { r.Noticed = 2 },
		"noticed (s): unknown in 1 of": func(r *result) { r.Noticed = never },
		"accepted (s): 2":              func(r *result) { r.Accepted = 2 },
	} {
		r, trial := &result{scenario: s, Makespan: 5, Free: 5, Expected: 5, Noticed: 0.1, Accepted: 0.1}, &suite.Trial{}
		spoil(r)
		r.record(trial)
		got := strings.Join(suite.Missed(suite.Trials{trial}), "\n")
		if (wantText == "") != (got == "") || !strings.Contains(got, wantText) {
			t.Errorf("%q is missing in %q", wantText, got)
		}
	}
}

// TestOnlyAnExplainedLossIsForgiven checks which problems of a trial fail the run.
func TestOnlyAnExplainedLossIsForgiven(t *testing.T) {
	for _, c := range []struct {
		name, outcome     string
		incomplete, fails bool
	}{
		{"worker", outcomeRight, true, true},
		{"worker", outcomeRight, false, true},
		{"worker", outcomeExplained, false, true},
		{"all-stewards", outcomeExplained, false, false},
		{"all-stewards", outcomeExplained, true, true},
		{"all-stewards", outcomeSilent, false, true},
		{"all-stewards", outcomeWrong, false, true},
	} {
		r := &result{scenario: named(c.name), Outcome: c.outcome, incomplete: c.incomplete}
		trial := &suite.Trial{Problem: "a problem", Detail: r}
		if finish(options{}, suite.Trials{trial}); (trial.Problem != "") != c.fails || r.Problem != "a problem" {
			t.Errorf("%+v: the trial has problem %q, and its result %q", c, trial.Problem, r.Problem)
		}
	}
}

func TestCountRuns(t *testing.T) {
	if starts, again, redone := countRuns("0\n1\n1\n1.\n2\n0.\n0\n"); starts != 5 || again != 2 || redone != 1 {
		t.Errorf("got %d, %d and %d, want 5, 2 and 1", starts, again, redone)
	}
}
