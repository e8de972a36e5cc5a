package each

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/meshnode/meshnode/internal/compat/parallel/bundle"
	"github.com/meshnode/meshnode/internal/compat/parallel/plan"
)

func TestDirectoryHintOffersToSendWhatExists(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.CopyFS(".", fstest.MapFS{"data/a.csv": {}}); err != nil {
		t.Fatal(err)
	}
	for word, exists := range map[string]bool{"data/": true, "data/*.csv": true, "data/new.csv": false} {
		hint := directoryHint(word)
		if strings.Contains(hint, "--file data;") != exists || !strings.Contains(hint, "--return 'data/*'") {
			t.Errorf("%s: %s", word, hint)
		}
	}
}

func TestSendingRemedyNamesLittle(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.CopyFS("proj", fstest.MapFS{"inputs/a.csv": {}, "b.csv": {}, "work/data/small/c.csv": {}}); err != nil {
		t.Fatal(err)
	}
	t.Chdir("proj/work")
	for word, want := range map[string]string{
		"../inputs":        "add --file ../inputs",
		"../inputs/*.csv":  "add --file ../inputs",
		"data/small/":      "add --file data/small",
		"../../proj/*.csv": "add --file for each file that the command reads",
		"../*.csv":         "add --file for each file that the command reads",
	} {
		if got := sendingRemedy(word); got != want {
			t.Errorf("%s: %s, want %s", word, got, want)
		}
	}
}

func TestMissingProgramHintSuitsTheOptions(t *testing.T) {
	for i, o := range []plan.Options{{}, {Workdir: "/srv"}, {Project: true}, {PythonEnv: "env"}} {
		hint := missingProgramHint(&o)
		if strings.Contains(hint, "--project") != (i == 0) || strings.Contains(hint, "--python-env") != (o.PythonEnv == "") {
			t.Errorf("%+v: %s", o, hint)
		}
	}
}

func TestFailureInAProjectNeedsNoGuess(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.Mkdir("data", 0o700); err != nil {
		t.Fatal(err)
	}
	j := new(plan.Job)
	j.Args = []string{"data"}
	for _, failed := range []bool{false, true} {
		p := &plan.Plan{Options: &plan.Options{Project: true}, Rules: bundle.Rules{Args: bundle.SendFiles}}
		if hint := unsentArgument(p, j, "find: 'data': No such file", failed); (hint == "") != failed {
			t.Errorf("failed=%t: the hint is %q", failed, hint)
		}
	}
}
