package input

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
)

// TestNameInError checks that a failure is traced to the right file in a directory.
func TestNameInError(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"one", "two", "three"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	root, _, err := unixfs.Write(t.Context(), dag.AdderFor(dag.Discard), bytes.NewReader([]byte("two")))
	if err != nil {
		t.Fatal(err)
	}
	inputs := []*[]string{{"-", dir}}
	failed := errors.New("task 0/0 failed: file " + root.String() + ": it is cut")
	got := NameInError(t.Context(), failed, inputs)
	if !errors.Is(got, failed) || !strings.HasSuffix(got.Error(), "\nthat file is "+filepath.Join(dir, "two")) {
		t.Errorf("got %v", got)
	}
	for _, other := range []error{nil, errors.New("no file"), errors.New("file " + root.String()[:58] + "a: gone")} {
		if got := NameInError(t.Context(), other, inputs); got != other {
			t.Errorf("%v became %v", other, got)
		}
	}
}
