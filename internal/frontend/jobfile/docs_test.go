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

// anything is a Disk on which every path exists.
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

// TestDocument checks that every example in the reference is valid, and that the reference names
// every verb and option.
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
		padded := strings.Repeat("\n", before) + string(text[at[2]:at[3]]) // so that errors have the document's line numbers
		if _, err := jobfile.Parse(name, []byte(padded), jobfile.Options{Disk: anything{}}); err != nil {
			t.Error(err)
		}
	}
	for verb, options := range jobfile.Verbs() {
		if !strings.Contains(string(text), fmt.Sprintf("`%s`", verb)) {
			t.Errorf("%s does not mention the verb %s", name, verb)
		}
		for _, o := range options {
			if !strings.Contains(string(text), o) {
				t.Errorf("%s does not mention the option %s of the verb %s", name, o, verb)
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
