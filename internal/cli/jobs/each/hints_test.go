package each

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/meshnode/meshnode/internal/frontend/parallel/plan"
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

func TestMissingProgramHintSuitsTheOptions(t *testing.T) {
	for i, o := range []plan.Options{{}, {Workdir: "/srv"}, {Project: true}, {PythonEnv: "env"}} {
		if hint := missingProgramHint(&o); strings.Contains(hint, "--project") != (i == 0) {
			t.Errorf("%+v: %s", o, hint)
		}
	}
}
