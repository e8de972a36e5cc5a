package pipeline

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/compat/slurm"
	"github.com/meshnode/meshnode/internal/frontend/jobenv"
	"github.com/meshnode/meshnode/internal/frontend/script"
)

func TestPassVariables(t *testing.T) {
	t.Chdir(t.TempDir())
	const pair = "TEST_TOKEN=correct-horse"
	t.Setenv("TEST_TOKEN", "correct-horse")
	t.Setenv("TEST_UNNAMED", "1")
	for name, c := range map[string]struct {
		script   string
		given    []slurm.Option
		isSealed bool
	}{
		"exported":          {script: "#SBATCH --export=TEST_TOKEN", isSealed: true},
		"with a value":      {script: "#SBATCH --export=" + pair, isSealed: true},
		"command line":      {given: []slurm.Option{{Name: "export", Value: "TEST_TOKEN"}}, isSealed: true},
		"named in the text": {script: "#SBATCH -J x\necho $TEST_TOKEN", isSealed: true},
		"no directives":     {script: "echo $TEST_TOKEN", isSealed: true},
		"not named":         {script: "#SBATCH -J x"},
	} {
		if err := os.WriteFile("job.sh", []byte(c.script), 0o600); err != nil {
			t.Fatal(err)
		}
		s := &script.Options{Words: []string{"job.sh"}}
		got, err := slurm.Translate(s, c.given, func(api.CandidateQuery) ([]slurm.Node, error) { return nil, nil })
		if err != nil {
			t.Fatal(err)
		}
		passVariables(s, got)
		got.Close()
		if slices.Contains(s.Spec.Env, pair) || slices.Contains(s.Spec.SealedEnv, pair) != c.isSealed {
			t.Errorf("%s: the token is not where it belongs; the notes are %q", name, got.Notes)
		}
		if len(got.Problems) > 0 {
			t.Errorf("%s: the problems are %q", name, got.Problems)
		}
		if strings.Contains(fmt.Sprint(s.Spec.Env, s.Spec.SealedEnv), "TEST_UNNAMED") {
			t.Errorf("%s: a variable was sent unasked", name)
		}
	}
}

func TestSuggestionIncludesAdvisedExport(t *testing.T) {
	d := &Description{variables: jobenv.Report{Withheld: []string{"LR"}}}
	for flags, want := range map[string]string{"": "", "--allow-large": "{[--allow-large --export=ALL]}"} {
		got := ""
		steps := &Steps{Notify: func(n Notice) { got += fmt.Sprint(n) }}
		err := steps.reportJob(Plan{description: d, flags: strings.Fields(flags)}, &script.Job{}, nil)
		if err != nil || got != want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}

func TestPassPlainVariables(t *testing.T) {
	t.Setenv("TEST_DEPTH", "7")
	t.Setenv("TEST_UNNAMED", "1")
	t.Setenv("TEST_TOKEN", "correct-horse")
	t.Setenv("TEST_REPO", "https://correct-horse@host")
	for _, c := range []struct {
		job            Plain
		secrets        []string
		sealed, missed string
	}{
		{job: Plain{Code: "true"}},
		{job: Plain{Code: "echo $TEST_DEPTH"}, sealed: "TEST_DEPTH=7"},
		{job: Plain{Code: "echo $TEST_DEPTH $TEST_TOKEN"}, secrets: []string{"TEST_TOKEN"}, sealed: "TEST_DEPTH=7"},
		{job: Plain{Code: "echo $TEST_TOKEN $TEST_REPO"}, missed: "$TEST_REPO, $TEST_TOKEN"},
		{job: Plain{Code: "echo $TEST_TOKEN", All: true}, sealed: "TEST_DEPTH=7 TEST_UNNAMED=1", missed: "$TEST_TOKEN"},
	} {
		spec := api.JobSpec{Secrets: c.secrets}
		report := PassPlainVariables(&spec, c.job)
		sealed := slices.DeleteFunc(spec.SealedEnv, func(pair string) bool { return !strings.HasPrefix(pair, "TEST_") })
		if strings.Join(sealed, " ") != c.sealed || spec.ShareSealedEnv || len(spec.Env) > 0 {
			t.Errorf("%+v: sealed %q (shared: %t), and in clear text %q", c, sealed, spec.ShareSealedEnv, spec.Env)
		}
		if err := report.Err(); (err != nil) != (c.missed != "") || !strings.Contains(fmt.Sprint(err), c.missed) {
			t.Errorf("%+v: the error is %v", c, err)
		}
	}
}
