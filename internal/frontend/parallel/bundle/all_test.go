package bundle

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/data/bundlefile"
	"github.com/meshnode/meshnode/internal/exec/shellcmd"
)

func writeFiles(t *testing.T, mode os.FileMode, files map[string]string) {
	t.Helper()
	for name, text := range files {
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), mode)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestModesOfAProject(t *testing.T) {
	top := project(t, "project/data/a", "project/data/.netrc", "project/logs/a", "project/src/a.tmp", "project/src/b.tmp",
		"project/.git/logs/HEAD", "project/.git/hooks/push", "project/__pycache__/a", "sets/a", "home/R/a")
	t.Setenv("HOME", top+"/home")
	writeFiles(t, 0o644, map[string]string{
		".gitignore": "data\nmine\nlinked\n__pycache__\n", IgnoreFile: "logs\n*.tmp\n", "src/" + IgnoreFile: "!b.tmp\n",
	})
	writeFiles(t, 0o600, map[string]string{"mine": "1", "source": "1"})
	if err := os.Symlink("../sets", "linked"); err != nil {
		t.Fatal(err)
	}
	const common = ".gitignore .meshnodeignore f source src/.meshnodeignore src/b.tmp"
	for _, c := range []struct {
		all               bool
		named, sent, left string
	}{
		{false, "", "",
			"[{excluded [logs src/a.tmp] 0} {history [.git] 0} {home [R] 0} {ignored [data] 0} {outside [linked] 0} {owner-only [mine] 0}]"},
		{true, "", ".git/logs/HEAD data/a",
			"[{credentials [data/.netrc] 0} {excluded [logs src/a.tmp] 0} {home [R] 0} {outside [linked] 0} {owner-only [mine] 0}]"},
		{false, ".git linked mine logs ../home/R", ".git/logs/HEAD linked/a mine logs/a ../home/R/a",
			"[{excluded [src/a.tmp] 0} {ignored [data] 0}]"},
	} {
		r := Rules{Dir: top + "/project", Project: true, ProjectAll: c.all, SamePaths: true, Base: strings.Fields(c.named), DryRun: true}
		warnings := ""
		b, err := New(bundlefile.NewEncoder(io.Discard), &r, nil, func(text string) { warnings += text })
		if err != nil {
			t.Fatal(err)
		}
		var sent []string
		for _, f := range b.SharedFiles() {
			sent = append(sent, f.Name)
		}
		slices.Sort(sent)
		if want := slices.Sorted(strings.FieldsSeq(common + " " + c.sent)); !slices.Equal(sent, want) {
			t.Errorf("sent %q, want %q", sent, want)
		}
		if got := fmt.Sprint(b.LeftOut()); got != c.left {
			t.Errorf("left out %s, want %s", got, c.left)
		}
		if strings.Contains(warnings, "--file linked") != (c.named == "") {
			t.Errorf("%+v: the warnings are %q", c, warnings)
		}
	}
}

func TestStrictUmaskSinglesOutNothing(t *testing.T) {
	for mode, isSent := range map[os.FileMode]bool{0o600: true, 0o644: false} {
		t.Chdir(t.TempDir())
		writeFiles(t, mode, map[string]string{".gitignore": "data", "source": "1"})
		writeFiles(t, 0o644, map[string]string{"unpacked": "1"})
		writeFiles(t, 0o600, map[string]string{"data": "1", ".netrc": "x"})
		includes, err := PreviewProject(physicalPath("."), true)
		if err != nil || includes("data") != isSent || includes(".netrc") {
			t.Errorf("sources with mode %o: want no .netrc, and the data: %t (%v)", mode, isSent, err)
		}
	}
}

func TestPlainProjectSendsCopiesWithAWarning(t *testing.T) {
	project(t)
	writeFiles(t, 0o644, map[string]string{".env-prod": "A=1"})
	own, warnings, _ := packProject(t, Rules{})
	if !slices.Contains(own, "project/.env-prod") || !strings.Contains(warnings, ".env-prod") {
		t.Errorf("sent %q with %q", own, warnings)
	}
}

func TestIsCredential(t *testing.T) {
	project(t)
	const key = "-----BEGIN PRIVATE KEY-----\nmadeUp\n"
	for want, files := range map[bool]map[string]string{
		true: {
			".netrc": "x", ".git-credentials": "x", "hf_token.txt": "x", "secrets.yaml": "x", "deploy": key, "tls.pem": key,
			"login": "hf_madeUpForThisTestOnly\n", ".npmrc": "//host/:_authToken=x", "prod.env": "export DB_PASSWORD='x'",
			"mirror.git/config": "url = https://me:x@host/a", "account.json": `{"private_key": "` + key + `"}`,
			".env~": "x", "#.env#": "x", ".env copy": "x", ".env-prod": "x", ".env_local": "x", ".envrc.local": "A=1\rTOKEN=x",
			".netrc.bak": "x", "secrets.yaml.bak.2~": "x", "credentials (1).json": "x", "secrets - Copy.yaml": "x",
			".docker/config.json": `{"auths": {"host": {"auth": "x"}}}`, "client_secret_1.json": `{"web": {"client_secret": "x"}}`,
			"marked.pem": "\ufeff" + key, "wide.env": "\xff\xfeP\x00W\x00=\x00x\x00", ".git.bak/config": "url = https://x@host/a",
		},
		false: {
			"tokens.txt": "x", "token.py": "x", "tokenizer.json": "{}", "test_keys.py": "KEY = '''" + key, ".env.example": "TOKEN=x",
			"cert.pem": "-----BEGIN CERTIFICATE-----", "a/.npmrc": "_authToken=${TOKEN}", "Makefile": "all:", "id_rsa.pub": "ssh-rsa x",
			".env-example": "TOKEN=x", ".env_setup.sh": "x", "tokens.txt.bak": "x", "token_1.txt": "x", ".docker/Dockerfile": "x",
			"config.json": `{"auth": "none", "eos_token": "x"}`, "client_secret.example.json": `{"client_secret": "x"}`,
			"a.git/config": "url = ssh://git@host/a", "a/.envrc": "URL=https://$TOKEN@host",
		},
	} {
		writeFiles(t, 0o644, files)
		for name := range files {
			link := filepath.Join(t.TempDir(), "link.dat")
			if err := os.Symlink(physicalPath(name), link); err != nil {
				t.Fatal(err)
			}
			if info, err := os.Stat(name); err != nil || IsCredential(name, info) != want || IsCredential(link, info) != want {
				t.Errorf("%s, or a link to it: want %t (%v)", name, want, err)
			}
		}
	}
}

func TestCredentialsInANamedDirectory(t *testing.T) {
	project(t, "cache/model", "cache/token")
	writeFiles(t, 0o600, map[string]string{"../cache/session": "1"})
	for _, all := range []bool{false, true} {
		own, warnings, note := packProject(t, Rules{Base: []string{"../cache"}, ProjectAll: all})
		namesBoth := strings.Contains(warnings+note, "cache/token") && strings.Contains(warnings, "cache/session")
		if slices.Contains(own, "cache/token") == all || !namesBoth || strings.Contains(warnings, "model") {
			t.Errorf("all=%t: sent %q with %q and %q", all, own, warnings, note)
		}
	}
}

func TestSanitizeConfig(t *testing.T) {
	for config, want := range map[string]string{
		"[Core]\n bare = false # SECRET\n sshCommand = SECRET\n":     "[Core] bare = false [core.sshcommand]",
		`[remote "o"] url = https://SECRET@host/a?private=SECRET`:    `[remote "o"] url = https://host/a [remote.url]`,
		"[remote \"o\"]\nurl = \"https://me:SEC\\\nR/E@T@host/a\"":   `[remote "o"] url = "https://host/a" [remote.url]`,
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

// memory is a bundlefile.Adder that concatenates the members.
type memory struct{ strings.Builder }

func (m *memory) Add(r io.Reader) (api.Piece, error) {
	at := int64(m.Len())
	size, err := io.Copy(m, r)
	return api.Piece{at, size}, err
}

func TestGitIsSanitizedWithoutAFileSet(t *testing.T) {
	top := project(t, "project/.git/modules/lib/a/objects/x")
	const url = "https://me:SECRET@host/a"
	writeFiles(t, 0o644, map[string]string{".git/modules/lib/a/config": "[remote.o]\nurl = " + url, ".git/config.bak": url})
	var stored memory
	r := Rules{Dir: top + "/project", Project: true, ProjectAll: true}
	b, err := New(&stored, &r, nil, nil)
	if err == nil {
		_, err = b.Pack(&shellcmd.Command{}, &Layout{}, nil)
	}
	if got := stored.String(); err != nil || strings.Contains(got, "SECRET") || !strings.Contains(got, "https://host/a") {
		t.Errorf("stored %q, %v", got, err)
	}
}
