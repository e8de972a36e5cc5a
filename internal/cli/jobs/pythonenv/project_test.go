package pythonenv

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestUVDownloadsNoInterpreterUnasked(t *testing.T) {
	dir := t.TempDir()
	script := filepath.Join(dir, "script.py")
	for path, text := range map[string]string{
		filepath.Join(dir, "uv"): "#!/bin/sh\necho $UV_PYTHON_DOWNLOADS >&2; exit 2\n", script: "# /// script\n# ///\n",
		filepath.Join(dir, "uv.lock"): "",
	} {
		if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"PATH", "HOME", "XDG_CACHE_HOME"} {
		t.Setenv(name, dir)
	}
	for setting, want := range map[string]string{"": "manual\n", "automatic": "automatic\n"} {
		t.Setenv("UV_PYTHON_DOWNLOADS", setting)
		if setting == "" {
			os.Unsetenv("UV_PYTHON_DOWNLOADS")
		}
		var got strings.Builder
		_, projectErr := installProject(t.Context(), dir, nil, &got)
		_, scriptErr := (&sender{project: dir, stderr: &got}).preferUV(t.Context(), script)
		if got.String() != want+want || projectErr == nil || scriptErr == nil {
			t.Errorf("with %q, uv saw %q (%v, %v), want %q twice", setting, got.String(), projectErr, scriptErr, want)
		}
	}
}

func TestProjectThatPipCannotParseIsNamed(t *testing.T) {
	for text, want := range map[string]string{
		"\ufeff[project]\n":    "save it as UTF-8 without one",
		"[project]\nname = \n": "pyproject.toml, line 2: ",
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "pyproject.toml"), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"PATH", "HOME", "XDG_CACHE_HOME"} {
			t.Setenv(name, dir)
		}
		if _, err := installProject(t.Context(), dir, nil, t.Output()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
