package pythonenv

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/frontend/envplan"
)

func TestPyprojectAsUVSyncReadsIt(t *testing.T) {
	const groups = "[dependency-groups] # two\ndev = [\n  'a',\n]\n\"docs\" = ['b']\n"
	for _, c := range []struct {
		text, selection, want string
		isPackage             bool
	}{
		{"[project]\ndev = []\n", "--extra=x", "--extra=x", false},
		{"[build-system]\r\n" + groups, "", "--group=dev", true},
		{groups + "[tool.uv]\npackage = true\ndefault-groups = [\n'docs']\n", "", "--group=docs", true},
		{groups + "[tool.uv]\ndefault-groups = 'all'\n[tool.other]\npackage = true\n", "", "--group=dev --group=docs", false},
		{groups, "--all-groups --all-extras", "--group=dev --group=docs --all-extras", false},
		{"[build-system]\n[tool.uv]\npackage = false\ndev-dependencies = ['a']\n", "", "--group=dev", false},
		{"\ufeff[build-system]\n" + groups, "", "--group=dev", true},
		{"tool.uv = {\n  package = true,\n  default-groups = [],\n}\n" + groups, "", "", true},
		{groups + "[tool.uv]\ndefault-groups = [\n  # 'dev',\n  'docs',\n]\n", "", "--group=docs", false},
		{"[project]\ndescription = '''\n[build-system]\n'''\n", "", "", false},
	} {
		var p pyproject
		readTOML(t, c.text, &p)
		if got := strings.Join(p.spellOut(strings.Fields(c.selection)), " "); got != c.want || p.isPackage() != c.isPackage {
			t.Errorf("%q with %q: got %q and package %t, want %q and %t", c.text, c.selection, got, p.isPackage(), c.want, c.isPackage)
		}
	}
}

func TestActivationOfPixi(t *testing.T) {
	for text, want := range map[string]bool{
		"[activation]\nscripts = ['a.sh']\n":                    true,
		"[tool.pixi.target.linux-64.activation.env]\nA = '1'\n": true,
		"[feature.gpu]\nactivation = { env = { A = '1' } }\n":   true,
		"[tool.model]\nactivation = 'relu'\n":                   false,
	} {
		var manifest map[string]any
		readTOML(t, text, &manifest)
		if got := hasActivation(manifest); got != want {
			t.Errorf("%q: got %t", text, got)
		}
	}
}

func readTOML(t *testing.T, text string, v any) {
	t.Helper()
	file := filepath.Join(t.TempDir(), envplan.ProjectFile)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := envplan.ReadTOML(file, v); err != nil {
		t.Fatal(err)
	}
}
