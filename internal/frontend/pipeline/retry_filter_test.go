package pipeline

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/meshnode/meshnode/api"
)

func TestRetryWithholdsCredentials(t *testing.T) {
	t.Chdir(t.TempDir())
	files := fstest.MapFS{}
	for _, name := range []string{".env", ".git/config", ".meshnodeignore", "big/rows", "data/rows", "data/token"} {
		files[name] = &fstest.MapFile{Data: []byte("big\n")}
	}
	if err := os.CopyFS(".", files); err != nil {
		t.Fatal(err)
	}

	for isProject, want := range map[bool]string{
		true:  ".meshnodeignore data/rows",
		false: ".git/config .meshnodeignore big/rows data/rows",
	} {
		var spec api.RetrySpec
		filter := &retryFilter{isProject: isProject}
		if err := addReplacements(&spec, []string{"."}, "", filter); err != nil {
			t.Fatal(err)
		}
		var sent []string
		for _, f := range spec.Files {
			sent = append(sent, f.Name)
		}
		warning := ""
		filter.report(func(n Notice) { warning += fmt.Sprint(n) })
		if strings.Join(sent, " ") != want || !strings.Contains(warning, "data/token") {
			t.Errorf("project %t: sent %q with the warning %q, want %q", isProject, sent, warning, want)
		}
	}
}
