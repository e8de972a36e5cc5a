//go:build e2e

package main_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// standInSystemctl runs the one installed unit. It understands only the quoting that units share with
// the shell; package service checks the rest with systemd itself.
const standInSystemctl = `#!/bin/sh
unit=$(echo "$XDG_CONFIG_HOME"/systemd/user/*.service)
words() { sed -n "s/^$1=//p" "$unit" | tr '\n' ' '; }
program=$(words ExecStart | sed 's/ "start".*//')
case $2 in
restart) exec >/dev/null 2>&1; eval "env -i $(words Environment) $(words ExecStart)" & ;;
disable) eval "$program stop" >/dev/null 2>&1 || true ;;
show) if eval "$program status" >/dev/null 2>&1; then echo active; else echo inactive; fi ;;
esac
`

func TestService(t *testing.T) {
	if !onLinux() {
		needs.NotRun(t, "the stand-in is for systemd")
	}
	m := newMachine(t)
	a, b := m.start("a"), m.unstarted("b")
	m.addFile("bin/systemctl", standInSystemctl)
	m.addFile("bin/loginctl", "#!/bin/sh\necho no\n")
	m.addFile("bin/only-on-path", "#!/bin/sh\necho found\n")
	b.env = []string{"XDG_CONFIG_HOME=" + m.dir, "PATH=" + filepath.Join(m.dir, "bin") + ":/usr/bin:/bin"}
	unit := func() string {
		names, _ := filepath.Glob(filepath.Join(m.dir, "systemd/user/*.service")) // the pattern is valid
		if len(names) == 0 {
			return ""
		}
		text, err := os.ReadFile(names[0])
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	b.fails(1, "no service is installed", "service", "status")
	b.fails(1, "failed to start", "service", "install", onLoopback, "--ipfs-swarm-key", "missing.key")
	if unit() != "" {
		t.Error("a service that cannot start stays installed")
	}
	if out := b.must("service", "install", "--print", "--resource", "license=2", "--sandbox", "--sandbox-read",
		"data"); !strings.Contains(out, `"--resource=license=2" "--sandbox=true" "--sandbox-read=/`) {
		t.Errorf("the unit must have the flags, with an absolute path:\n%s", out)
	}

	token := a.invite()
	if out := b.must("service", "install", onLoopback, "--join", token); !strings.Contains(out,
		"commands are refused") || !strings.Contains(out, "enable-linger") {
		t.Errorf("install printed:\n%s", out)
	}
	if text := unit(); text == "" || strings.Contains(text, token) || strings.Contains(text, "allow-exec") {
		t.Errorf("the unit must have neither the token nor --allow-exec:\n%s", text)
	}
	b.must("service", "install", "--allow-exec")
	m.meets(a, b)
	if got := a.must("each", "only-on-path", ":::", "x"); got != "found\n" {
		t.Errorf("the command printed %q", got)
	}

	if out := b.must("stop"); !strings.Contains(out, "systemd starts it again") {
		t.Errorf("stop printed %q", out)
	}
	b.fails(1, "systemctl --user start", "service", "status")
	b.must("start", "--detach")
	b.fails(1, "stop it first", "service", "install")
	if b.must("service", "uninstall"); unit() != "" {
		t.Error("the unit is still there")
	}
}
