package credfile

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/meshnode/meshnode/api"
)

func TestBelowAndMatches(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"data/.aws/credentials", "data/rows.txt", "data/sub/token.txt"} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte("made up"), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(os.Symlink("data", "link"), os.Symlink("sub/token.txt", "data/alias")); err != nil {
		t.Fatal(err)
	}

	for path, want := range map[string][]string{
		"data": {"data/.aws", "data/sub/token.txt"}, "link": {"link/.aws", "link/sub/token.txt"}, "data/sub/token.txt": nil, "missing": nil,
	} {
		if found, err := Below(t.Context(), path); err != nil || !slices.Equal(Paths(found), want) {
			t.Errorf("below %s are %v, %v; want %q", path, found, err, want)
		}
	}
	for path, want := range map[string]error{"data/rows.txt": nil, "data/sub/token.txt": api.ErrInput, "data/alias": api.ErrInput} {
		if err := RefuseMatches([]string{path}); !errors.Is(err, want) {
			t.Errorf("a match of %s gives %v, want %v", path, err, want)
		}
	}
}
