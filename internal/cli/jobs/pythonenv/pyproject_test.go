package pythonenv

import (
	"strings"
	"testing"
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
	} {
		p := pyproject(c.text)
		if got := strings.Join(p.spellOut(strings.Fields(c.selection)), " "); got != c.want || p.isPackage() != c.isPackage {
			t.Errorf("%q with %q: got %q and package %t, want %q and %t", c.text, c.selection, got, p.isPackage(), c.want, c.isPackage)
		}
	}
}
