package pipeline

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/frontend/jobenv"
	"github.com/meshnode/meshnode/internal/frontend/sbatch"
	"github.com/meshnode/meshnode/internal/frontend/script"
	"github.com/meshnode/meshnode/protocol"
)

func TestPassVariables(t *testing.T) {
	t.Chdir(t.TempDir())
	const pair = "TEST_TOKEN=correct-horse"
	t.Setenv("TEST_TOKEN", "correct-horse")
	t.Setenv("TEST_UNNAMED", "1")
	old := api.Peer{Name: "old", Kinds: []protocol.ProgramKind{protocol.Exec}, Slots: 1, Memory: 4 << 30}
	small := old
	small.Memory = 1 << 30
	small.Capabilities = []string{protocol.LabelSealedEnv}
	for name, c := range map[string]struct {
		script                           string
		given                            []sbatch.Option
		peers                            []api.Peer
		isRefused, isSealed, hasProblems bool
	}{
		"a new worker":       {script: "#SBATCH --export=TEST_TOKEN", peers: []api.Peer{old, small}, isSealed: true},
		"named in the text":  {script: "#SBATCH -J x\necho $TEST_TOKEN", peers: []api.Peer{small}, isSealed: true},
		"no directives":      {script: "echo $TEST_TOKEN", peers: []api.Peer{small}, isSealed: true},
		"an old worker":      {script: "#SBATCH --export=TEST_TOKEN", peers: []api.Peer{old}, isRefused: true},
		"only the old fits":  {script: "#SBATCH --export=TEST_TOKEN --mem 2G", peers: []api.Peer{old, small}, isRefused: true},
		"old, and not named": {script: "#SBATCH --export=ALL", peers: []api.Peer{old}, hasProblems: true},
		"old, command line":  {given: []sbatch.Option{{Name: "export", Value: "TEST_TOKEN"}}, peers: []api.Peer{old}, isRefused: true},
		"no worker, named":   {script: "#SBATCH --export=ALL,TEST_TOKEN", isRefused: true},
		"no worker, a value": {script: "#SBATCH --export=" + pair, isRefused: true},
		"no worker, in text": {script: "#SBATCH -J x\necho $TEST_TOKEN", hasProblems: true},
		"no worker":          {script: "#SBATCH --export=ALL", hasProblems: true},
	} {
		if err := os.WriteFile("job.sh", []byte(c.script), 0o600); err != nil {
			t.Fatal(err)
		}
		s := &script.Options{Words: []string{"job.sh"}}
		got, err := sbatch.Translate(s, c.given, func(api.CandidateQuery) ([]sbatch.Node, error) { return nil, nil })
		if err != nil {
			t.Fatal(err)
		}
		_, err = passVariables(s, got, c.peers)
		got.Close()
		if (err != nil) != c.isRefused || strings.Contains(fmt.Sprint(err), "correct-horse") {
			t.Errorf("%s: got the error %v", name, err)
		}
		if err != nil {
			continue
		}
		if slices.Contains(s.Spec.Env, pair) || slices.Contains(s.Spec.SealedEnv, pair) != c.isSealed {
			t.Errorf("%s: the token is not where it belongs; the notes are %q", name, got.Notes)
		}
		if (len(got.Problems) > 0) != c.hasProblems {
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
