package envplan

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func save(t *testing.T, path, text string) string {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o666); err != nil {
		t.Fatal(err)
	}
	return path
}

// inUTF16 returns ASCII text as Windows PowerShell saves it.
func inUTF16(text string) string {
	return "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
}

func TestDeclaresProject(t *testing.T) {
	for text, want := range map[string]bool{
		"[project]\n":                         true,
		"\ufeff[project]\r\nname = 'a'\r\n":   true,
		"  [ project ]\n":                     true,
		"project.name = 'a'\n":                true,
		"[tool.uv]\nworkspace.members = []\n": true,
		"[project]\nname = \n":                true,
		"[tool.black]\na = 1\na = 2\n":        false,
		inUTF16("[project]\r\n"):              true,
		inUTF16("[tool.ruff]\r\n"):            false,
		"\ufeff[tool.ruff]\r\n":               false,
		"":                                    false,
		"[tool.a]\nb = '''\n[project]\n'''\n": false,
	} {
		if got := declaresProject(save(t, filepath.Join(t.TempDir(), ProjectFile), text)); got != want {
			t.Errorf("%q: got %t", text, got)
		}
	}
}

func TestMalformedTOMLIsNamed(t *testing.T) {
	file := save(t, filepath.Join(t.TempDir(), ProjectFile), "[project]\r\nname = 'caf\xe9'\r\n")
	var content map[string]any
	if err := ReadTOML(file, &content); err == nil || !strings.HasPrefix(err.Error(), file+", line 2: ") {
		t.Errorf("got %v", err)
	}
}

func TestReplacesSource(t *testing.T) {
	for text, want := range map[string]bool{
		"[source.crates-io]\nreplace-with = 'company'\n":   true,
		"[source.crates-io]\n# replace-with = 'company'\n": false,
	} {
		if got := replacesSource(save(t, filepath.Join(t.TempDir(), "config.toml"), text)); got != want {
			t.Errorf("%q: got %t", text, got)
		}
	}
}
