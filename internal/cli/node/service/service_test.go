package service

import (
	"context"
	"encoding/xml"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// awkward has the characters that are special in a unit or a property list.
const awkward = `a b %h $HOME ${HOME} <x>&; é`

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// fakeHost returns a machine whose programs do nothing, and the list of their command lines.
func fakeHost(t *testing.T, system string) (Host, *[]string) {
	var ran []string
	root := t.TempDir()
	return Host{OS: system, UID: os.Getuid(), Home: root, Config: root, Root: root, Run: func(_ context.Context, args ...string) (string, error) {
		ran = append(ran, strings.Join(args, " "))
		return "\tstate = running\n", nil
	}}, &ran
}

// TestSystemdAcceptsUnits has systemd parse the units, and compares what it understood.
func TestSystemdAcceptsUnits(t *testing.T) {
	needs.Tools(t, "systemd-analyze")
	h, _ := fakeHost(t, "linux")
	program := filepath.Join(h.Root, awkward) // systemd checks that it exists
	if err := os.WriteFile(program, nil, 0o700); err != nil {
		t.Fatal(err)
	}
	c := Command{Program: program, Flags: []string{"--name=\"'\\\nUser=x \xff"}, Env: []string{"PATH=/" + awkward}, StopTimeout: 98 * time.Second}
	for system, scope := range map[bool]string{false: "--user", true: "--system"} {
		s := must(New(h, "/"+awkward, system))
		unit := filepath.Join(t.TempDir(), s.Name)
		if err := os.WriteFile(unit, must(s.Definition(c)), 0o600); err != nil {
			t.Fatal(err)
		}
		verify := func(level string) string {
			cmd := exec.Command("systemd-analyze", scope, "verify", unit)
			cmd.Env = append(os.Environ(), "XDG_RUNTIME_DIR="+t.TempDir(), "SYSTEMD_LOG_LEVEL="+level)
			out, err := cmd.CombinedOutput()
			if err != nil {
				t.Fatalf("%s: %v: %s", scope, err, out)
			}
			return string(out)
		}
		if out := verify("info"); strings.Contains(out, s.Name) {
			t.Errorf("%s: %s", scope, out)
		}
		dump := verify("debug")
		for _, want := range []string{"Environment: PATH=/" + awkward + "\n",
			`--dir "/a b %h \$\$HOME \$\${HOME} <x>&; é" start "--name=\"'\\\nUser=x `, "TimeoutStopSec: 2min", "Delegate: yes"} {
			if !strings.Contains(dump, want) {
				t.Errorf("%s: systemd's view of the unit lacks %s", scope, want)
			}
		}
	}
}

func TestPropertyListKeepsText(t *testing.T) {
	h, _ := fakeHost(t, "darwin")
	dir := `/"'` + awkward
	s := must(New(h, dir, false))
	var got struct {
		Args []string `xml:"dict>array>string"`
		Env  []string `xml:"dict>dict>string"`
	}
	if err := xml.Unmarshal(must(s.Definition(Command{Program: "/p", Flags: []string{"--allow-exec=true"}, Env: []string{"PATH=" + dir}})), &got); err != nil {
		t.Fatal(err)
	}
	want := []string{"/p", "--dir", dir, "start", "--allow-exec=true", "--log-file=" + dir + "/meshnode.log"}
	if !slices.Equal(got.Args, want) || !slices.Contains(got.Env, dir) {
		t.Errorf("got %q, want the arguments %q and the same PATH", got, want)
	}
	if _, err := s.Definition(Command{Program: "/\x01"}); err == nil {
		t.Error("a control character was accepted")
	}
}

// TestManagerCommands installs services whose nodes never come up, so that each is removed again.
func TestManagerCommands(t *testing.T) {
	for _, c := range []struct {
		os     string
		system bool
		want   string
	}{
		{"linux", false, "systemctl --user daemon-reload; systemctl --user enable NAME; systemctl --user restart NAME; " +
			"systemctl --user disable --now NAME; systemctl --user daemon-reload"},
		{"linux", true, "FILE; sudo systemctl daemon-reload; sudo systemctl enable NAME; sudo systemctl restart NAME; " +
			"sudo systemctl disable --now NAME; sudo rm -f FILE; sudo systemctl daemon-reload"},
		{"darwin", false, "launchctl print DOMAIN/NAME; launchctl bootout DOMAIN/NAME; launchctl enable DOMAIN/NAME; launchctl bootstrap DOMAIN FILE; " +
			"launchctl print DOMAIN/NAME; launchctl bootout DOMAIN/NAME"},
	} {
		h, ran := fakeHost(t, c.os)
		h.UID = 1000
		s := must(New(h, filepath.Join(h.Home, ".meshnode"), c.system))
		if err := s.Install(t.Context(), Command{Program: "/p"}, 0, nil); err == nil || !strings.Contains(err.Error(), "not ready") {
			t.Errorf("%s: got %v, want a timeout", s, err)
		}
		got := strings.NewReplacer(s.File, "FILE", s.Name, "NAME", s.Domain()+"/", "DOMAIN/", "bootstrap "+s.Domain(),
			"bootstrap DOMAIN").Replace(strings.Join(*ran, "; "))
		if !strings.HasSuffix(got, c.want) || c.system != strings.HasPrefix(got, "sudo install -m 644 ") {
			t.Errorf("%s ran\n%s\nwant\n%s", s, got, c.want)
		}
		if left := must(Find(h, s.dir)); left != nil {
			t.Errorf("%s is still installed", left)
		}
	}
}

func TestLaunchdStatus(t *testing.T) {
	h, _ := fakeHost(t, "darwin")
	if st := must(must(New(h, "/d", false)).Status(t.Context())); !st.Running || !st.NeedsLogin {
		t.Errorf("got %+v, want a running service that needs a login", st)
	}
}

func TestLaunchdDomain(t *testing.T) {
	for domain, hasDesktop := range map[string]bool{"gui/": true, "user/": false} {
		h, ran := fakeHost(t, "darwin")
		record := h.Run
		h.Run = func(ctx context.Context, args ...string) (string, error) {
			if !hasDesktop && strings.HasPrefix(args[2], "gui/") {
				return "", errors.New("no such domain")
			}
			return record(ctx, args...)
		}

		s := must(New(h, "/d", false)).InAvailableDomain(t.Context())
		if err := s.writeFile(t.Context(), must(s.Definition(Command{Program: "/p"}))); err != nil {
			t.Fatal(err)
		}
		if err := s.manager.start(t.Context(), s); err != nil {
			t.Fatal(err)
		}
		if last := (*ran)[len(*ran)-1]; !strings.HasPrefix(last, "launchctl bootstrap "+domain) {
			t.Errorf("ran %q, want the domain %s", last, domain)
		}

		hasDesktop = true
		if later := must(Find(h, "/d")).InAvailableDomain(t.Context()); later.Target() != s.Target() {
			t.Errorf("after a login at the screen, %s is looked for as %s", s.Target(), later.Target())
		}
	}
}
