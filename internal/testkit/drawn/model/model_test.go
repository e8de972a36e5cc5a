package model

import (
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/drawn/program"
	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
)

var epoch = time.Unix(0, 0)

// submitted returns a mesh with one job, whose project had the file "in".
func submitted(t *testing.T, line string) (*Mesh, *Job) {
	t.Helper()
	s, err := story.Parse("node n0\n" + line)
	if err != nil {
		t.Fatal(err)
	}
	m := New(s)
	j := &Job{Op: s[1], Script: program.Script{Name: "j", Steps: s[1].Steps}, Owner: m.Nodes[0], Submitted: epoch}
	j.Capture(program.Tree{"in": j.Owner.Project.NewEdit()})
	m.Jobs = append(m.Jobs, j)
	return m, j
}

func rulesOf(failures []Failure) (rules []Rule) {
	for _, f := range failures {
		rules = append(rules, f.Rule)
	}
	return slices.Compact(rules)
}

func TestJudge(t *testing.T) {
	const job = "script j project env : read in; print; write out"
	const output = "in: edit-1\nprint: value-0\n"
	files := program.Tree{"out": "j.3/0"}
	for name, tt := range map[string]struct {
		result Result
		want   []Rule
	}{
		"exact":          {Result{Verdict: Succeeded, Output: output, Files: files}, nil},
		"a missing file": {Result{Verdict: Succeeded, Output: output}, []Rule{WrongResult}},
		"a named file":   {Result{Verdict: Succeeded, Output: output, Messages: "warning: out is lost"}, nil},
		"an extra file":  {Result{Verdict: Succeeded, Output: output, Files: program.Tree{"out": "j.3/0", "x": "y"}}, []Rule{WrongResult}},
		"another order":  {Result{Verdict: Succeeded, Output: "print: value-0\nin: edit-1\n", Files: files}, []Rule{WrongResult}},
		"a named variable": {
			Result{Verdict: Succeeded, Output: "in: edit-1\nprint: \n", Files: files, Messages: "warning: print lacks RATE"},
			[]Rule{WrongResult},
		},
		"a failure":      {Result{Verdict: Failed}, []Rule{WrongVerdict}},
		"a cancellation": {Result{Verdict: Canceled}, []Rule{WrongVerdict}},
	} {
		m, j := submitted(t, job)
		if got := m.Judge(j, tt.result, epoch).Failures; !slices.Equal(rulesOf(got), tt.want) {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
}

// TestCheckFetch has a job that changes "in" from edit-1 to j.1/0. The user's later version is edit-2.
func TestCheckFetch(t *testing.T) {
	for name, tt := range map[string]struct {
		before, after, backup, message string
		want                           []Rule
	}{
		"replaced":                 {before: "edit-1", after: "j.1/0", backup: "edit-1"},
		"replaced without backup":  {before: "edit-1", after: "j.1/0", want: []Rule{LostVersion}},
		"not replaced":             {before: "edit-1", after: "edit-1", want: []Rule{WrongMerge}},
		"a named conflict":         {before: "edit-2", after: "edit-2", message: "kept in"},
		"a silent conflict":        {before: "edit-2", after: "edit-2", want: []Rule{UnnamedConflict}},
		"an edit is overwritten":   {before: "edit-2", after: "j.1/0", backup: "edit-2", message: "replaced in", want: []Rule{WrongMerge}},
		"a deleted file stays so":  {},
		"a deleted file has risen": {after: "j.1/0", want: []Rule{WrongMerge}},
	} {
		m, j := submitted(t, "script j project : write in")
		j.Conclude(m.Judge(j, Result{Verdict: Succeeded, Files: program.Tree{"in": "j.1/0"}}, epoch))
		j.Owner.Project.NewEdit()

		f := Fetch{Before: Listing{Files: program.Tree{}}, After: Listing{Files: program.Tree{}, Backups: []string{tt.backup}}, Messages: tt.message}
		f.Before.Files.Write("in", tt.before)
		f.After.Files.Write("in", tt.after)
		if got := m.CheckFetch(j, f, epoch); !slices.Equal(rulesOf(got), tt.want) {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
}

func TestCheckRuns(t *testing.T) {
	run := func(began time.Duration) Run {
		return Run{Job: "j", Node: "n0", Began: epoch.Add(began), Ended: epoch.Add(began + time.Second)}
	}
	for name, tt := range map[string]struct {
		runs []Run
		want []Rule
	}{
		"at once":           {[]Run{run(0)}, nil},
		"twice":             {[]Run{run(0), run(time.Second)}, []Rule{TooManyRuns}},
		"on an idle node":   {[]Run{run(time.Minute)}, []Rule{IdleNode}},
		"after another job": {[]Run{{Job: "other", Node: "n0", Began: epoch, Ended: epoch.Add(time.Minute)}, run(time.Minute)}, nil},
	} {
		m, _ := submitted(t, "script j")
		if got := m.CheckRuns(tt.runs, nil, epoch.Add(time.Hour)); !slices.Equal(rulesOf(got), tt.want) {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
}
