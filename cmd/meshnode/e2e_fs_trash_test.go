//go:build e2e

package main_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
)

// putText stores a file, and returns what the command has printed.
func (p *process) putText(name, text string, flags ...string) string {
	p.t.Helper()
	cmd := p.in(p.t.TempDir(), append([]string{"put", "--force", "-", name}, flags...)...)
	cmd.Stdin = strings.NewReader(text)
	out, err := cmd.CombinedOutput()
	if err != nil {
		p.t.Fatalf("put %s: %v: %s", name, err, out)
	}
	return string(out)
}

func TestTwoPeopleShareTheTrash(t *testing.T) {
	m := newMachine(t)
	ada := m.start("ada")
	bob := m.start("bob", "--join", ada.invite())
	m.meets(ada, bob)
	ada.must("fs", "mkdir", "/lab")
	ada.putText("/lab/a", "old")
	ada.putText("/lab/b", "b")
	bob.putText("/lab/bob.csv", "draft")
	bob.putText("/lab/bob.csv", "final")
	ada.must("rm", "/lab/a", "/lab/b")
	ada.putText("/lab/a", "stub")

	var steps []api.RestoreStep
	ada.json(&steps, "fs", "restore", "--dry-run", "--force", "/lab")
	want := []api.RestoreStep{
		{Path: "/lab/a", Kind: api.KindFile, Bytes: 3, Action: api.RestoreReplace},
		{Path: "/lab/b", Kind: api.KindFile, Bytes: 1, Action: api.RestoreCreate},
	}
	if !slices.Equal(steps, want) {
		t.Errorf("the dry run shows %+v, want %+v", steps, want)
	}
	if out, _, status := ada.run("fs", "restore", "--dry-run", "/lab"); status != 1 || !strings.Contains(out, "--force would replace it") {
		t.Errorf("the dry run of a restore that would fail has the status %d, and shows: %s", status, out)
	}
	ada.fails(1, "/lab/b", "cat", "/lab/b")
	ada.fails(1, "something else now: /lab/a", "fs", "restore", "/lab")
	ada.must("fs", "restore", "--force", "/lab")
	if got := bob.must("cat", "/lab/a", "/lab/b", "/lab/bob.csv"); got != "oldbfinal" {
		t.Errorf("after the restore, the files hold %q", got)
	}

	ada.fails(1, "the trash has nothing", "fs", "restore", "--force", "/lab/bo[b].csv")
	ada.fails(0, "nothing in the trash", "fs", "trash", "--empty", "/lab/bo[b].csv")

	own := ada.onTerminal(m.dir, "fs", "trash", "--empty", "/lab/a")
	own.press("", "deleted 1 file")
	own.exits(0)
	declined := ada.onTerminal(m.dir, "fs", "trash", "--empty")
	declined.press("", "that bob removed or overwrote? [y/N]")
	declined.press("\r", "nothing was erased")
	declined.exits(1)
	agreed := ada.onTerminal(m.dir, "fs", "trash", "--empty")
	agreed.press("y\r", "deleted 1 file")
	agreed.exits(0)

	bob.must("rm", "/lab/bob.csv")
	ada.shows("deleted 1 file", "fs", "trash", "--empty") // a script is not asked
}

func TestPutOnTwoServersWarnsOnlyOfWhatIsMissing(t *testing.T) {
	m := newMachine(t)
	a := m.start("a")
	b := m.start("b", "--join", a.invite())
	laptop := m.start("laptop", "--join", a.inviteWith("--roles", "submit"))
	m.meets(a, b, laptop)
	laptop.interrupt()
	m.meets(a, b)

	if got := a.putText("/f", "1"); got != "" {
		t.Errorf("with all servers online, put says %q", got)
	}
	if got := a.putText("/f", "2", "--copies", "3"); !strings.Contains(got, "2 copies instead of 3: no other node stores data") {
		t.Errorf("with --copies 3, put says %q", got)
	}
	b.interrupt()
	m.meets(a)
	if got := a.putText("/f", "3"); !strings.Contains(got, "1 storing node is offline") {
		t.Errorf("with a server offline, put says %q", got)
	}
}
