package envplan

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/base/shellword"
)

func TestTheFlagForDependenciesIsNamed(t *testing.T) {
	for _, c := range []struct {
		list, text, command string
		network             Network
		sent, want          string
	}{
		{"Cargo.lock", `source = "registry"`, "cargo test", NoNetwork, "", "--file ~/.cargo/registry"},
		{"Cargo.lock", `source = "registry"`, "cargo test", NoNetwork, "/u/.cargo", ""},
		{"Cargo.lock", `source = "git+file:///dep"`, "cargo test", NoNetwork, "", "--file ~/.cargo/git"},
		{"Cargo.lock", `name = "alone"`, "cargo test", NoNetwork, "", ""},
		{"go.sum", "m v1 h1:x", "make", NoNetwork, "", "--file '/my modules' --env GOMODCACHE='/my modules'"},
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
		if got := strings.Join(p.Flags, " "); got != c.want || len(p.Problems) != min(1, len(p.Flags)) {
			t.Errorf("%+v: got the flags %q and the problems %q", c, got, p.Problems)
		}
	}
}

func TestDependenciesFollowTheUsersSettings(t *testing.T) {
	const mirror = "<mirrors><mirror><id>company</id></mirror></mirrors>"
	for _, c := range []struct{ list, variable, settings, want string }{
		{"go.sum", "GOPATH=/gopath", "", "--file /gopath/pkg/mod --env GOMODCACHE=/gopath/pkg/mod"},
		{"Cargo.lock", "CARGO_HOME=/cargo", "", "--file /cargo/registry --env CARGO_HOME=/cargo"},
		{"pom.xml", "", "<!--" + mirror + "-->", "--file ~/.m2/repository"},
		{"pom.xml", "", mirror, "--file ~/.m2/repository --file ~/.m2/settings.xml"},
		{"pom.xml", "", "<localRepository>${user.home}/jars</localRepository>", "--file ~/jars --file ~/.m2/settings.xml"},
		{"pom.xml", "", mirror + "<password>x</password>", "--file ~/.m2/repository --env MAVEN_OPTS=" + shellword.Quote(anyOrigin)},
	} {
		home, dir := t.TempDir(), t.TempDir()
		err := errors.Join(
			os.WriteFile(filepath.Join(dir, c.list), []byte(`h1: source = "registry" <project>`), 0o666),
			os.Mkdir(filepath.Join(home, ".m2"), 0o777),
			os.WriteFile(filepath.Join(home, ".m2", "settings.xml"), []byte("<settings>"+c.settings+"</settings>"), 0o666),
		)
		if err != nil {
			t.Fatal(err)
		}
		p := Make(t.Context(), Request{
			Words: []string{"make"}, IsCommand: true, Project: true, SamePaths: true, Dir: dir,
			Environ: strings.Fields("HOME=" + home + " XDG_CONFIG_HOME=/dev/null " + c.variable),
			Network: func() Network { return NoNetwork },
		})
		if got := strings.Join(p.Flags, " "); got != c.want {
			t.Errorf("%+v: got %s", c, got)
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
