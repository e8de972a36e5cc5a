package command

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
)

func TestSplitWords(t *testing.T) {
	for text, want := range map[string][]string{
		"/bin/true 1":             {"/bin/true", "1"},
		`  gzip -9 'a b' '' x=y `: {"gzip", "-9", "a b", "", "x=y"},
		`cat 'it'"'"'s $HOME *'`:  {"cat", "it's $HOME *"},
		"cat 'café\n' \"a 'b\"":   {"cat", "café\n", "a 'b"},
	} {
		if got := splitWords(text); !slices.Equal(got, want) {
			t.Errorf("splitWords(%q) = %q, want %q", text, got, want)
		}
	}
	for _, text := range []string{
		"", " ", "''", "-x", "+x", "A=1 ls", "echo a", "'echo' a", "time ls", ". ./x", "! ls", "ls 'a", `ls "$A"`, "ls \"`a`\"",
		`ls "\\"`, `ls \a`, "ls *", "ls ?", "ls [a]", "ls ~", "ls $A", "ls #a", "ls;ls", "ls&", "ls|ls", "ls>a", "ls<a", "ls\nls", "(ls)",
		"ls;", "ls >a b", "ls $'a'", "ls {a,b}", "ls 'a\r\nb'", "ls 'caf\xe9'",
	} {
		if got := splitWords(text); got != nil {
			t.Errorf("splitWords(%q) = %q, but the command needs a shell", text, got)
		}
	}
}

// TestDirectMatchesShell runs each command as it is and with the shell named, which prevents a
// direct start.
func TestDirectMatchesShell(t *testing.T) {
	real, bin := t.TempDir(), t.TempDir()
	linked := filepath.Join(bin, "link")
	if err := os.Symlink(real, linked); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"plain": `echo "$0" "$@"`, "script": "#!/bin/sh\necho \"$0\"", "orphan": "#!/none\n", "ls": "",
	} {
		mode := os.FileMode(0o700)
		if text == "" {
			mode = 0o600
		}
		if err := os.WriteFile(filepath.Join(bin, name), []byte(text), mode); err != nil {
			t.Fatal(err)
		}
	}
	p := newTestPool(t, subprocess.Config{Size: 1, Dir: linked})
	path := []string{"PATH=" + bin + "/:" + os.Getenv("PATH")}
	var commands []shellcmd.Command
	for _, text := range []string{
		"/bin/true 1", "/bin/false", "/bin/echo 'a  b' '' c", "echo -e a", "cat", "cat none", "env", "printenv PWD", "none", "./none", "/",
		"plain a", "script", "orphan", "ls /dev/null", bin + "/ls", "ls /proc/self/fd", "seq 100000",
		"stat -L -c '%F' /dev/stdin", "grep -E 'Sig(Blk|Ign)' /proc/self/status", "cat /proc/self/oom_score_adj",
		"sh -c 'sleep 1000 & echo on'",
	} {
		commands = append(commands, shellcmd.Command{Command: text, Env: path})
	}
	for _, variable := range []string{"A_B=1", "PWD=/", "PATH=.:/usr/bin:/bin"} {
		commands = append(commands, shellcmd.Command{Command: "env", Env: []string{variable}})
	}
	commands = append(commands, shellcmd.Command{Command: "printenv PWD", Dir: linked}, shellcmd.Command{Command: "printenv PWD", Dir: "a/b"})
	for _, e := range commands {
		input := shellcmd.Append(nil, &e)
		e.Shell = "sh"
		got := runCommands(t, p, subprocess.Limits{}, string(shellcmd.Append(input, &e)))
		for i := range got { // the order of variables is unspecified
			got[i].out = strings.Join(slices.Sorted(strings.Lines(got[i].out)), "")
		}
		if !reflect.DeepEqual(got[0], got[1]) {
			t.Errorf("%s: %.1000s\nwith the shell: %.1000s", e.Command, fmt.Sprintf("%+v", got[0]), fmt.Sprintf("%+v", got[1]))
		}
	}
	wantOnlySpares(t, p, 1)
}

// TestDirectSignals checks that a program that a signal kills has the status that a shell reports.
func TestDirectSignals(t *testing.T) {
	p := newTestPool(t, subprocess.Config{Size: 1})
	messages := map[int]string{2: "", 9: "Killed\n", 11: "Segmentation fault\n", 13: "", 15: "Terminated\n", 34: "Real-time signal 0\n"}
	for _, signal := range []int{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 24, 25, 26, 27, 29, 30, 31, 34, 64} {
		for _, text := range []string{"sh -c 'kill -%d $$'", "sh -c 'sleep 0.03; kill -%d 0'"} {
			e := shellcmd.Command{Command: fmt.Sprintf(text, signal)}
			got := runCommands(t, p, subprocess.Limits{}, string(shellcmd.Append(nil, &e)))[0]
			if want, known := messages[signal]; got.exit != 128+signal || got.signal != 0 ||
				known && strings.Replace(got.err, " (core dumped)", "", 1) != want {
				t.Errorf("%s: %+v", e.Command, got)
			}
		}
	}
}

// TestDirectStart checks that the child starts a program itself, in a process group that neither
// of them leads.
func TestDirectStart(t *testing.T) {
	p := newTestPool(t, subprocess.Config{Size: 1})
	got := runCommands(t, p, subprocess.Limits{}, string(shellcmd.Append(nil, &shellcmd.Command{Command: "cut '-d ' -f1,4,5 /proc/self/stat"})))
	var pid, parent, group int
	if _, err := fmt.Sscan(got[0].out, &pid, &parent, &group); err != nil {
		t.Fatalf("%+v: %v", got, err)
	}
	child := childOf(t, p)
	if parent != child || group == pid || group == child {
		t.Errorf("process %d has parent %d and group %d under the child %d", pid, parent, group, child)
	}
}

// TestDirectSetsid checks that a program can start a session. If it could not, setsid would run its
// command in the background and exit with status 0.
func TestDirectSetsid(t *testing.T) {
	script := filepath.Join(t.TempDir(), "script")
	if err := os.WriteFile(script, []byte("#!/bin/sh\nexec setsid \"$@\"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	p := newTestPool(t, subprocess.Config{Size: 1})
	for _, prefix := range []string{"setsid", "nice setsid", script} {
		e := shellcmd.Command{Command: prefix + " sh -c 'echo ran; exit 3'"}
		if got := runCommands(t, p, subprocess.Limits{}, string(shellcmd.Append(nil, &e)))[0]; got.exit != 3 || got.out != "ran\n" {
			t.Errorf("%s: %+v", e.Command, got)
		}
	}
}

// FuzzSplitWords compares the arguments of a direct start with those that sh would pass.
func FuzzSplitWords(f *testing.F) {
	for _, text := range []string{"a 'b c'\"d\" ''", "a 'b\\\nc'", "a \"b\\\nc\"", "a b\\\nc", "a \\\n b", "a\tb", "a '\\'", "a 'b\r\n'", "a 'é'"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		words := splitWords(text)
		if words == nil || len(text) > maxText {
			return
		}
		sh := exec.Command("sh", "-c", `printf '%s\0' `+text)
		sh.Dir = t.TempDir() // in case the text is not as harmless as splitWords says
		sh.Env = []string{"PATH=" + sh.Dir}
		got, err := sh.Output()
		if want := strings.Join(words, "\x00") + "\x00"; err != nil || string(got) != want {
			t.Errorf("%q: sh passes %q, %v; want %q", text, got, err, want)
		}
	})
}
