package project

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func writeFiles(t *testing.T, mode os.FileMode, files map[string]string) {
	t.Helper()
	for name, text := range files {
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), mode)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestStrictUmaskSinglesOutNothing(t *testing.T) {
	for mode, isSent := range map[os.FileMode]bool{0o600: true, 0o644: false} {
		t.Chdir(t.TempDir())
		writeFiles(t, mode, map[string]string{".gitignore": "data", "source": "1"})
		writeFiles(t, 0o644, map[string]string{"unpacked": "1"})
		writeFiles(t, 0o600, map[string]string{"data": "1", ".netrc": "x"})
		includes, err := new(Listing).Preview(Physical("."), true)
		if err != nil || includes("data") != isSent || includes(".netrc") {
			t.Errorf("sources with mode %o: want no .netrc, and the data: %t (%v)", mode, isSent, err)
		}
	}
}

func TestSanitizeConfig(t *testing.T) {
	for config, want := range map[string]string{
		"[Core]\n bare = false # SECRET\n sshCommand = SECRET\n":     "[Core] bare = false [core.sshcommand]",
		`[remote "o"] url = https://SECRET@host/a?private=SECRET`:    `[remote "o"] url = https://host/a [remote.url]`,
		"[remote \"o\"]\nurl = \"https://me:SEC\\\nR/E@T@host/a\"":   `[remote "o"] url = "https://host/a" [remote.url]`,
		"[core]\nsymlinks\n[user]\nname = Jos\xe9":                   "[core] symlinks [user] name = Jos\xe9 []",
		"[remote.o]\r\nurl = ssh://git@host/a\r\n":                   "[remote.o] url = ssh://git@host/a []",
		"[url \"https://SECRET@host/\"]\ninsteadOf = a":              "[url.insteadof]",
		"[http]\nextraHeader = a \\\n[user] name = SECRET\n; SECRET": "[http.extraheader]",
	} {
		text, changed := sanitizeConfig(config)
		if got := strings.Join(strings.Fields(fmt.Sprint(text, changed)), " "); got != want {
			t.Errorf("%q: got %q, want %q", config, got, want)
		}
	}
}
