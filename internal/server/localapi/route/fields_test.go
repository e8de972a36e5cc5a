package route

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/python"
)

// The baseline lists the request fields that were released. All of them are in lenientFields, for as
// long as the baseline is that of a lenient release.
func TestReleasedFieldsAreNotRefused(t *testing.T) {
	baseline, err := os.ReadFile("../../../../.ci/released/json.txt")
	if err != nil {
		t.Fatal(err)
	}
	fields := regexp.MustCompile(`(?m)^route POST (/v1/\S+) request \$\.(\S+) `).FindAllStringSubmatch(string(baseline), -1)
	if len(fields) == 0 {
		t.Fatal("the baseline has no request fields")
	}
	for _, field := range fields {
		route, names := field[1], strings.Split(strings.ReplaceAll(field[2], "[]", ""), ".")
		if route == "/v1/calls" && (names[0] == "done" || names[0] == "total") { // not in the open frame
			continue
		}
		var v any = true
		for i := len(names) - 1; i >= 0; i-- {
			v = map[string]any{names[i]: v}
		}
		if name := ignoredField(route, v, false); name != "" || fieldsOf(route) == nil {
			t.Errorf("%s: the field %s is not listed", route, field[2])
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
