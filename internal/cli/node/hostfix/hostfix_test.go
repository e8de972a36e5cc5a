package hostfix

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/cli/node/service"
)

const (
	restriction = "/proc/sys/kernel/apparmor_restrict_unprivileged_userns"
	userUnit    = "/systemd/user/meshnode.service"
	profileFile = "/etc/apparmor.d/usr.bin.meshnode"
)

// fakeMachine is a directory, and records its commands instead of running them.
type fakeMachine struct {
	Machine
	changes   []string
	installed string // the content of all files
	broken    string // a program that fails
}

// newFake returns a machine with files of the form PATH or PATH=CONTENT.
func newFake(t *testing.T, program string, files ...string) *fakeMachine {
	root := t.TempDir()
	m := &fakeMachine{Dir: root + "/.meshnode", Program: program, rootUID: uint32(os.Getuid())}
	m.Host = service.Host{OS: "linux", UID: 1000, Home: root, Config: root, Root: root, Run: m.run}
	for _, file := range append(files, program) {
		name, content, _ := strings.Cut(file, "=")
		if err := os.MkdirAll(filepath.Dir(root+name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(root+name, []byte(content), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return m
}

func (m *fakeMachine) run(_ context.Context, args ...string) (string, error) {
	switch args[1] {
	case "show-user":
		return m.read("/linger"), nil
	case m.broken:
		return "", errors.New(m.broken + " failed")
	case "install":
		content, err := os.ReadFile(args[4])
		if err != nil {
			return "", err
		}
		m.installed += string(content)
		args = []string{"create", args[5]}
	}
	m.changes = append(m.changes, strings.ReplaceAll(strings.Join(args, " "), m.Root, ""))
	return "", nil
}

func agree() bool { return true }

func TestChanges(t *testing.T) {
	const load = "sudo apparmor_parser --replace " + profileFile
	for name, c := range map[string]struct {
		files []string
		want  string
	}{
		"unrestricted":       {[]string{restriction + "=0"}, ""},
		"restricted":         {[]string{restriction + "=1"}, "create " + profileFile + "; " + load},
		"profile not loaded": {[]string{restriction + "=1", profileFile}, load},
		"profile loaded":     {[]string{restriction + "=1", "/proc/self/attr/current=usr.bin.meshnode (unconfined)"}, ""},
		"service":            {[]string{userUnit}, "sudo loginctl enable-linger 1000"},
		"service and polkit": {[]string{userUnit, "/usr/bin/pkcheck"}, "loginctl enable-linger 1000"},
		"lingering":          {[]string{userUnit, "/linger=yes"}, ""},
		"complete driver":    {[]string{"/dev/nvidiactl", "/dev/nvidia-uvm", nvidiaModprobe}, ""},
		"no nvidia-uvm": {
			[]string{"/dev/nvidiactl", nvidiaModprobe, "/etc/udev/rules.d/other"},
			"create " + uvmRuleFile + "; sudo /usr/bin/nvidia-modprobe -u -c 0",
		},
	} {
		m := newFake(t, packagedProgram, c.files...)
		err := m.Offer(t.Context(), io.Discard, func() bool { return false })
		if len(m.changes) > 0 || (err == nil) != (c.want == "") {
			t.Errorf("%s, without consent: ran %q, and returned %v", name, m.changes, err)
		}

		err = m.Offer(t.Context(), io.Discard, agree)
		if got := strings.Join(m.changes, "; "); err != nil || got != c.want {
			t.Errorf("%s: ran %q (%v), want %q", name, got, err, c.want)
		}
	}
}

func TestProfileIsShownBeforeConsent(t *testing.T) {
	m := newFake(t, "/opt/mesh/node", restriction+"=1")
	var out strings.Builder
	var shown string
	err := m.Offer(t.Context(), &out, func() bool {
		shown = out.String()
		return true
	})
	if err != nil || !strings.Contains(m.installed, "profile opt.mesh.node /opt/mesh/node flags") {
		t.Fatalf("installed %q: %v", m.installed, err)
	}
	for line := range strings.Lines(m.installed + "sudo apparmor_parser --replace") {
		if !strings.Contains(shown, line) {
			t.Errorf("%q was not shown", line)
		}
	}
}

func TestProfileNamesOnlyRootsProgram(t *testing.T) {
	for name, c := range map[string]struct {
		program, writable string
		otherOwner        bool
	}{
		"user's file":       {program: packagedProgram, otherOwner: true},
		"writable file":     {program: packagedProgram, writable: packagedProgram},
		"writable ancestor": {program: packagedProgram, writable: "/usr"},
		"pattern":           {program: "/opt/*/meshnode"},
	} {
		m := newFake(t, c.program, restriction+"=1")
		if c.otherOwner {
			m.rootUID++
		}
		if c.writable != "" {
			if err := os.Chmod(m.path(c.writable), 0o775); err != nil {
				t.Fatal(err)
			}
		}

		var out strings.Builder
		err := m.Offer(t.Context(), &out, agree)
		if err == nil || len(m.changes) > 0 || !strings.Contains(out.String(), "a copy that root owns") {
			t.Errorf("%s: ran %q (%v) after printing:\n%s", name, m.changes, err, &out)
		}
	}
}

func TestFailedFixIsUndone(t *testing.T) {
	m := newFake(t, packagedProgram, restriction+"=1", userUnit)
	m.broken = "apparmor_parser"
	err := m.Offer(t.Context(), io.Discard, agree)
	want := []string{"create " + profileFile, "sudo rm " + profileFile, "sudo loginctl enable-linger 1000"}
	if err == nil || !slices.Equal(m.changes, want) {
		t.Errorf("ran %q (%v), want %q and an error", m.changes, err, want)
	}
}
