package envsetup

import (
	"os"
	"path/filepath"
	"testing"
)

func TestLabelsListThePythonsInPath(t *testing.T) {
	dir, wrappers := t.TempDir(), t.TempDir()
	elsewhere := filepath.Join(t.TempDir(), "python3.9")
	for _, path := range []string{elsewhere, wrappers + "/python3", dir + "/python3.12", dir + "/python3.13-config", dir + "/python2.7"} {
		if err := os.WriteFile(path, nil, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(elsewhere, dir+"/python3"); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{dir: "3.9+3.12", wrappers: "unknown", t.TempDir(): ""} {
		t.Setenv("PATH", path)
		if got := Labels()[0]; got != "meshnode/pythons="+want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
