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

func TestIsCredential(t *testing.T) {
	t.Chdir(t.TempDir())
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
			if err := os.Symlink(Physical(name), link); err != nil {
				t.Fatal(err)
			}
			if info, err := os.Stat(name); err != nil || IsCredential(name, info) != want || IsCredential(link, info) != want {
				t.Errorf("%s, or a link to it: want %t (%v)", name, want, err)
			}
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
