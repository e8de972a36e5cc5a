package project

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestBorrowedGit(t *testing.T) {
	top := t.TempDir()
	for name, text := range map[string]string{
		"shared/.git/objects/info/alternates": "# note\n" + top + "/store.git/objects\n",
		"store.git/objects/info/alternates":   "../../first/.git/objects\n../../store.git/objects\n",
		"store.git/worktrees/tree/commondir":  "../..\n",
		"tree/.git":                           "gitdir: " + top + "/store.git/worktrees/tree\n",
		"main/module/.git":                    "gitdir: ../.git/modules/module\n",
	} {
		path := filepath.Join(top, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	for dir, want := range map[string][]string{
		"main":        nil,
		"main/module": {top + "/main/.git"},
		"shared":      {top + "/store.git/objects", top + "/first/.git/objects"},
		"tree":        {top + "/store.git", top + "/first/.git/objects"},
	} {
		if got := BorrowedGit(filepath.Join(top, dir)); !slices.Equal(got, want) {
			t.Errorf("%s borrows %q, want %q", dir, got, want)
		}
	}
}
