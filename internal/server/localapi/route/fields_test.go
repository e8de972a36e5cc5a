package route

import (
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/python"
)

// TestReleasedFieldsAreNotRefused checks that lenientFields has every request field of cabddc15, the
// last lenient release. Each line of the file has a route and a field.
func TestReleasedFieldsAreNotRefused(t *testing.T) {
	released, err := os.ReadFile("testdata/cabddc15.txt")
	if err != nil || len(released) == 0 {
		t.Fatalf("read %d bytes of fields: %v", len(released), err)
	}
	for line := range strings.Lines(string(released)) {
		route, field, _ := strings.Cut(strings.TrimSpace(line), " ")
		names := strings.Split(strings.ReplaceAll(field, "[]", ""), ".")
		var v any = true
		for i := len(names) - 1; i >= 0; i-- {
			v = map[string]any{names[i]: v}
		}
		if name := ignoredField(route, v, false); name != "" || fieldsOf(route) == nil {
			t.Errorf("%s: the field %s is not listed", route, field)
		}
	}
}

func TestPythonListsTheSameFields(t *testing.T) {
	found := false
	err := fs.WalkDir(python.Sources, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		source, err := python.Sources.ReadFile(name)
		found = found || strings.Contains(string(source), `"""`+lenientFields+`"""`)
		return err
	})
	if err != nil || !found {
		t.Errorf("the Python package has no exact copy of lenientFields (error: %v)", err)
	}
}
