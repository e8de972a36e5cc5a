package jobfile_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/frontend/jobfile"
)

// anything is a disk that has whatever is asked for.
type anything struct{}

func (anything) Glob(pattern string) ([]string, error) {
	return []string{strings.NewReplacer("*", "1", "?", "2").Replace(pattern)}, nil
}

func (anything) Size(path string) (int64, error) {
	if strings.ContainsAny(path, "*?") {
		return 0, os.ErrNotExist
	}
	return 1 << 30, nil
}

var fenced = regexp.MustCompile("(?s)```yaml\n(.*?)```")

// TestDocument holds that every example of the document is a job, and that it
// names every verb and option.
func TestDocument(t *testing.T) {
	name := filepath.Join("..", "..", "..", "docs", "reference", "jobfile.md")
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	examples := fenced.FindAllStringSubmatchIndex(string(text), -1)
	if len(examples) < 5 {
		t.Errorf("%s has %d examples", name, len(examples))
	}
	for _, at := range examples {
		before := strings.Count(string(text[:at[2]]), "\n")
		padded := strings.Repeat("\n", before) + string(text[at[2]:at[3]]) // so that mistakes are told by the document's lines
		if _, err := jobfile.Parse(name, []byte(padded), jobfile.Options{Disk: anything{}}); err != nil {
			t.Error(err)
		}
	}
	for verb, options := range jobfile.Verbs() {
		if !strings.Contains(string(text), fmt.Sprintf("`%s`", verb)) {
			t.Errorf("%s says nothing of the verb %s", name, verb)
		}
		for _, o := range options {
			if !strings.Contains(string(text), o) {
				t.Errorf("%s says nothing of %s of the verb %s", name, o, verb)
			}
		}
	}
}

func TestVerbsHaveOptions(t *testing.T) {
	all := jobfile.Verbs()
	for verb, options := range all {
		if verb == "" || slices.Contains(options, "") {
			t.Errorf("the verb %q has the options %q", verb, options)
		}
	}
	if len(all) < 20 {
		t.Errorf("there are %d verbs", len(all))
	}
}
