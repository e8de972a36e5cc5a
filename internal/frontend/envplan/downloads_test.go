package envplan

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTheFlagForDependenciesIsNamed(t *testing.T) {
	for _, c := range []struct {
		list, text, command string
		network             Network
		sent, want          string
	}{
		{"Cargo.lock", `source = "registry"`, "cargo test", NoNetwork, "", "--file ~/.cargo/registry"},
		{"Cargo.lock", `source = "registry"`, "cargo test", NoNetwork, "/u/.cargo", ""},
		{"Cargo.lock", `name = "alone"`, "cargo test", NoNetwork, "", ""},
		{"go.sum", "m v1 h1:x", "make", NoNetwork, "", "--file '/my modules'"},
		{"go.sum", "m v1 h1:x", "python3 x.py", NoNetwork, "", ""},
		{"pom.xml", "<project>", "./mvnw test", NetworkOnRequest, "", "--network"},
		{"pom.xml", "<project>", "mvn test", MayHaveNetwork, "", ""},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, c.list), []byte(c.text), 0o666); err != nil {
			t.Fatal(err)
		}
		p := Make(t.Context(), Request{
			Words: []string{c.command}, IsCommand: true, Project: true, SamePaths: true, Dir: dir, Files: strings.Fields(c.sent),
			Environ: []string{"HOME=/u", "GOMODCACHE=/my modules"}, Network: func() Network { return c.network },
		})
		if got := strings.Join(p.Flags, " "); got != c.want || len(p.Problems) != len(p.Flags) {
			t.Errorf("%+v: got the flags %q and the problems %q", c, got, p.Problems)
		}
	}
}

func TestExtrasAndGroupsOfTheScript(t *testing.T) {
	const code = `uv run --with six --extra a x --group no; poetry install -E "b a" --with=c,d; pdm sync -G e; uv sync --all-groups`
	p := Make(t.Context(), Request{Words: []string{code}, IsCommand: true, Dir: t.TempDir()})
	if got, want := strings.Join(p.Selection, " "), "--all-groups --extra=a --extra=b --group=c --group=d --group=e"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
