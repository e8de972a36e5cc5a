//go:build e2e

package main_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestSubmitAsItWouldRunHere checks that a job gets what the user's shell has, or that the user is told.
func TestSubmitAsItWouldRunHere(t *testing.T) {
	m := newMachine(t)
	a := m.start("a", "--allow-exec")
	dir := t.TempDir()
	write(t, filepath.Join(dir, "rows"), "a\nb\nc\n")

	const unread, killed = "does not get standard input", "background processes"
	for _, c := range []struct{ code, output, said, unsaid string }{
		{`submit --stdin -- wc -l <rows`, "3", "", unread},
		{`seq 200000 | submit --stdin --array 1-2 -- wc -l`, "200000 200000", "", unread},
		{`{ submit -- wc -l; cat; } <rows`, "0 a b c", unread, ""},
		{`cat rows | submit -- wc -l`, "0", unread, ""},
		{`true | submit -- wc -l`, "0", "", unread},
		{`echo é >word; LC_ALL=C submit --project=all -- 'wc -m <word'`, "3", "", "locale"},
		{`LANG=xx_XX.UTF-8 submit --project=all -- 'echo $LANG'`, "C.UTF-8", "lacks the locale xx_XX.UTF-8", ""},
		{`submit -- 'sleep 600 >/dev/null 2>&1 &'`, "", "which were killed: sleep", ""},
		{`submit -- 'timeout 600 sleep 600 &'`, "", "which were killed: sleep, timeout", ""},
		{`submit -- 'setsid sleep 600 >/dev/null 2>&1 &'`, "", "", killed},
		{`submit -- 'sleep 600 & kill $!'`, "", "", killed},
		{`submit --project=all -- no-such-program || true`, "", "add --file PATH and call it by that path", "./NAME"},
	} {
		const prelude = `unset LC_ALL; submit() { "$0" --dir "$NODE" submit --wait "$@"; }; `
		cmd := exec.CommandContext(t.Context(), "sh", "-c", prelude+c.code, a.bin)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "NODE="+a.home)
		var stderr strings.Builder
		cmd.Stderr = &stderr
		out, err := cmd.Output()

		said := stderr.String()
		isSaid := strings.Contains(said, c.said) && (c.unsaid == "" || !strings.Contains(said, c.unsaid))
		if got := strings.Join(strings.Fields(string(out)), " "); err != nil || got != c.output || !isSaid {
			t.Errorf("%+v: got %q and %q (%v)", c, got, said, err)
		}
	}
}
