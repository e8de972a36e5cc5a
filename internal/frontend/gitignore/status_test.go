package gitignore

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

func TestCommit(t *testing.T) {
	needs.Tools(t, "git")
	dir := t.TempDir()
	git := func(args ...string) string {
		t.Helper()
		out, err := exec.Command("git", append([]string{"-C", dir, "-c", "user.name=a", "-c", "user.email=a@b"}, args...)...).Output()
		if err != nil {
			t.Fatalf("git %v: %v", args, err)
		}
		return strings.TrimSpace(string(out))
	}
	write := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	check := func(when, want string, wantChanges bool) {
		t.Helper()
		if got, hasChanges := Commit(dir); got != want || hasChanges != wantChanges {
			t.Errorf("%s: got %q, %v; want %q, %v", when, got, hasChanges, want, wantChanges)
		}
	}

	git("init")
	write("tracked", "1")
	git("add", ".")
	check("before the first commit", "", false)
	git("commit", "-m", "first")
	check("after it", git("rev-parse", "HEAD"), false)
	write("untracked", "1")
	check("with a new file", git("rev-parse", "HEAD"), true)
}
