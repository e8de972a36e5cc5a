//go:build e2e

package suite

import (
	"bytes"
	"errors"
	"math"
	"os"
	"slices"
	"strings"
	"testing"
)

// run runs a suite of the given cases, and returns its status and all of its output.
func run(t *testing.T, s *Suite, flags string, cases ...Case) (int, string) {
	s.Cases = func() []Case { return slices.Clone(cases) }
	var output bytes.Buffer
	return s.Run(t.Context(), strings.Fields(flags), &output, &output), output.String()
}

func TestSelectionAndOrder(t *testing.T) {
	for _, c := range []struct {
		flags  string
		plan   func(Options, []Case) []Series
		status int
		ran    string
		output string
	}{
		{"", InTurn, 0, "ab", "skipped: the case c needs root"},
		{"--warmup 1 --repeats 2", InTurn, 0, "ababab", "a, warm-up"},
		{"--repeats 2 --cases d,a", ByCase, 0, "ddaa", "No target was missed."},
		{"--cases a,c", InTurn, 2, "", "the case c needs root"},
		{"--cases frob", InTurn, 2, "", `unknown case "frob"`},
		{"--cases ,", InTurn, 2, "", "no case is selected"},
		{"--repeats 0", InTurn, 2, "", "--repeats must be 1 to 100"},
		{"--repeats 101", InTurn, 2, "", "--repeats must be 1 to 100"},
		{"--warmup -1", InTurn, 2, "", "--warmup must be 0 to 100"},
		{"--warmup 101", InTurn, 2, "", "--warmup must be 0 to 100"},
		{"now", InTurn, 2, "", "unexpected argument"},
		{"--frob", InTurn, 2, "", "not defined"},
		{"--help", InTurn, 0, "", "the first"},
	} {
		s, ran := New("test", "", 0, 1, MaxSlowTrials), ""
		s.Plan = c.plan
		body := func(t *Trial) { ran += t.Case }
		status, output := run(t, s, c.flags,
			Case{Name: "a", About: "the first", Run: body}, Case{Name: "b", Run: body},
			Case{Name: "c", Unfit: func() error { return errors.New("needs root") }}, Case{Name: "d", Optional: true, Run: body})
		if status != c.status || ran != c.ran || !strings.Contains(output, c.output) {
			t.Errorf("%s: status %d after %q:\n%s", c.flags, status, ran, output)
		}
	}
}

func TestProblemsFailTheRun(t *testing.T) {
	for _, c := range []struct {
		flags  string
		stop   bool
		trials int
	}{{"--repeats 3", false, 3}, {"--repeats 3", true, 1}, {"--warmup 1", false, 1}} {
		s, trials, dir := New("test", "", 0, 1, MaxSlowTrials), 0, ""
		s.StopAtProblem = c.stop
		status, output := run(t, s, c.flags, Case{Name: "a", Run: func(t *Trial) {
			trials, dir = trials+1, t.Dir
			t.Cleanup(func() error { return errors.New("third") })
			t.Cleanup(func() error { return errors.New("second") })
			t.Fatalf("first")
			t.Fatalf("unreachable")
		}})
		if status != 1 || trials != c.trials || !strings.Contains(output, "first; second; third\n") {
			t.Errorf("%+v: status %d after %d trials:\n%s", c, status, trials, output)
		}
		if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s is left behind: %v", dir, err)
		}
	}
}

// A suite's report relies on the Detail that each trial sets first.
func TestATrialThatCannotStartIsNotReported(t *testing.T) {
	s := New("test", "", 0, 2, MaxSlowTrials)
	s.Finish = func(trials Trials) { Details[int](trials) }
	status, output := run(t, s, "", Case{Name: "a", Run: func(t *Trial) {
		t.Detail = 1
		t.Must(os.RemoveAll(t.root))
	}})
	if status != 1 || !strings.Contains(output, "creating the directory of a trial") {
		t.Errorf("status %d:\n%s", status, output)
	}
}

func TestTargets(t *testing.T) {
	atMost := func(f *Figure) { f.AtMost(2) }
	for _, c := range []struct {
		values []float64
		target func(*Figure)
		status int
		output string
	}{
		{[]float64{1, 2, 9}, atMost, 0, "| a | 2 (1-9); at most 2 |"},
		{[]float64{9, 1, 9}, atMost, 1, "a: f (s): 9, at most 2"},
		{[]float64{1, 1, math.NaN()}, atMost, 1, "unknown in 1 of 3"},
		{[]float64{1, 2, 9}, func(f *Figure) { f.AtMost(2).Always = true }, 1, "9, at most 2"},
		{[]float64{1, 2, 9}, func(f *Figure) { f.Least = 3 }, 1, "2, at least 3"},
		{[]float64{5, math.NaN(), 1}, func(f *Figure) { f.Limit(0) }, 0, "| a | 3 (1-5) |"},
	} {
		a := Case{Name: "a", Run: func(t *Trial) { c.target(t.Add("f", "s", c.values[t.Run-1])) }}
		if status, output := run(t, New("test", "", 0, 3, MaxSlowTrials), "--check", a); status != c.status || !strings.Contains(output, c.output) {
			t.Errorf("%v: status %d, want %d and %q in:\n%s", c.values, status, c.status, c.output, output)
		}
		if status, _ := run(t, New("test", "", 0, 3, MaxSlowTrials), "", a); status != 0 {
			t.Errorf("%v: status %d without --check", c.values, status)
		}
	}
}

func TestTables(t *testing.T) {
	for tall, want := range map[bool]string{
		false: "| Case | x (s) | y | Notes |\n|---|---|---|---|\n| a | 2 |  | note |\n| a: part |  | 4 |  |\n",
		true:  "| Case | Figure | Measured |\n|---|---|---|\n| a, note | x (s) | 2 |\n",
	} {
		s := New("test", "", 0, 1, MaxSlowTrials)
		s.Tall = tall
		_, output := run(t, s, "", Case{Name: "a", Run: func(t *Trial) {
			t.Note = "note"
			t.Add("x", "s", 1)
			t.AddOf("part", "y", "", 4)
			t.Add("x", "s", 3)
		}})
		if !strings.Contains(output, want) {
			t.Errorf("want %q in:\n%s", want, output)
		}
	}
}
