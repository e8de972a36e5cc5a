package command

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/core/task/workspace"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// renameLog notes what a script has printed and written at each hold.
type renameLog struct {
	strings.Builder // the standard output
	start           workspace.ScriptStart
	holds           []string
}

func (l *renameLog) Starting(start workspace.ScriptStart) { l.start = start }
func (l *renameLog) Ending(bool)                          {}
func (l *renameLog) Exited(workspace.ScriptExit)          {}

func (l *renameLog) Renaming(r workspace.ScriptRename) {
	rows, _ := os.ReadFile(filepath.Join(l.start.Dir, "rows")) // the test shows that it is missing
	l.holds = append(l.holds, fmt.Sprintf("%s %s %s", r.Name, l, rows))
}

func (c *confinedPool) runHeld(t testing.TB, text string, holds bool) *renameLog {
	log := &renameLog{}
	script := &Script{Saved: filepath.Join(t.TempDir(), "saved"), Observer: log, HoldsRenames: holds}
	e := shellcmd.Command{Command: text, Checkpoint: "own"}
	run := subprocess.Run{Program: Batch{Sandbox: c.policy, Script: script, Inline: shellcmd.Append(nil, &e)}, Out: shellcmd.StdoutCopy(log)}
	if report, err := c.Run(t.Context(), run); err != nil || report.FailedCommands > 0 {
		t.Fatalf("the script has failed: %v %s", err, report.Log)
	}
	return log
}

func TestScriptIsHeldAtTheRenameOfItsCheckpoint(t *testing.T) {
	const text = `set -e; ck=$PWD/` + shellcmd.CheckpointPath + `
		step() { printf $1; printf $1 >>rows; }
		step 1; : >$ck.tmp; mv $ck.tmp $ck
		step 2; : >a; mv a $ck
		step 3; : >b; mv b other; mkdir -p not/own; mv other not/own/state; mv not/own not/moved
		step 4; mkdir -p c/deep; mv c own
		step 5; : >d; (cd own/deep; mv ../../d .)
		step 6; ln -s $PWD/own link; : >e; mv e link/
		{ step 7; : >f; mv f $ck; step 8; } | cat | cat
		{ step 9; : >g; mv g $ck; } | { sleep 0.2; cat; }
		mv absent $ck 2>/dev/null || test -e own/deep/d -a -e own/e`
	inEachMode(t, func(t *testing.T, c *confinedPool) {
		var want []string
		if c.policy.CanHold() {
			want = []string{"state.tmp 1 1", "a 12 12", "c 1234 1234", "d 12345 12345", "e 123456 123456", "f 1234567 1234567"}
			want = append(want, "g 123456789 123456789")
		}
		if log := c.runHeld(t, text, true); !slices.Equal(log.holds, want) || log.start.IsHeld != c.policy.CanHold() {
			t.Errorf("the holds are %q, want %q", log.holds, want)
		}
	})
}

func TestHeldRenameStaysConfined(t *testing.T) {
	inEachMode(t, func(t *testing.T, c *confinedPool) {
		needs.Tools(t, "python3")
		const rename = `python3 -c 'import os, sys; os.rename(*sys.argv[1:])' `
		c.runHeld(t, fmt.Sprintf("mkdir own; ! %[1]s %[2]s own/a && ! %[1]s %[3]s own/b && ! ls own/*", rename, c.secret, c.readable), true)
		for _, file := range []string{c.secret, c.readable} {
			if _, err := os.Stat(file); err != nil {
				t.Error(err)
			}
		}
	})
}

// BenchmarkOtherRenames shows what the supervisor adds to a rename that does not concern the checkpoint.
func BenchmarkOtherRenames(b *testing.B) {
	for _, holds := range []bool{false, true} {
		b.Run(fmt.Sprint("holds=", holds), func(b *testing.B) {
			const loop = "python3 -c 'import os\nopen(\"0\", \"w\")\nfor i in range(%d): os.rename(str(i), str(i + 1))'"
			newConfinedPool(b, "all").runHeld(b, fmt.Sprintf(loop, b.N), holds)
		})
	}
}
