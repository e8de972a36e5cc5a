package main_test

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// terminal is one bash that runs the blocks of a page. As in a reader's terminal, the directory, the
// variables and the background commands of a block remain for the next.
//
// Scripts and their output pass through files, so that no background command can hold a pipe open.
type terminal struct {
	dir     string        // for those files
	limit   time.Duration // of one script
	input   io.Writer
	exited  chan struct{}
	scripts int
	isQuiet bool // a warning of meshnode fails the test
}

// openTerminal starts bash, and kills it with its children when the test ends. Its user must be able to reach dir.
func openTerminal(t *testing.T, bash *exec.Cmd, dir string, limit time.Duration) *terminal {
	t.Helper()
	input, err := bash.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	bash.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := bash.Start(); err != nil {
		t.Fatal(err)
	}
	term := &terminal{dir: dir, limit: limit, input: input, exited: make(chan struct{})}
	go func() {
		_ = bash.Wait() // run reports it
		close(term.exited)
	}()
	t.Cleanup(func() {
		_ = syscall.Kill(-bash.Process.Pid, syscall.SIGKILL) // the group may be empty
		<-term.exited
	})
	return term
}

// run runs a script, and returns its standard output. The script ends at its first failure, and must
// have the given status. One that is meant to fail runs in a subshell, so it leaves no state.
func (term *terminal) run(t *testing.T, script string, status int) string {
	t.Helper()
	term.scripts++
	source, stdout := term.file(t, "sh", script), term.file(t, "out", "")
	stderr, result := term.file(t, "err", ""), term.file(t, "status", "")
	command := fmt.Sprintf("set -e; . %q", source)
	if status != 0 {
		command = "set +e; (" + command + ")"
	}
	// If bash has exited, the write fails and wait says so.
	fmt.Fprintf(term.input, "set -uo pipefail; { %s; } </dev/null >>%q 2>>%q; echo $? >%q\n", command, stdout, stderr, result)
	if got := term.wait(t, result); got != strconv.Itoa(status) {
		t.Fatalf("%s\nwant status %d, got: %s\n%s%s", script, status, got, textOf(t, stdout), textOf(t, stderr))
	}
	said := textOf(t, stderr)
	if said != "" {
		t.Logf("standard error:\n%s", said)
	}
	if term.isQuiet && strings.Contains(said, "meshnode: warning:") {
		t.Errorf("%s\nprints a warning", script)
	}
	return textOf(t, stdout)
}

// wait returns the status that bash writes to a file, or the reason why there is none.
func (term *terminal) wait(t *testing.T, file string) string {
	timeout := time.After(term.limit)
	for {
		if status, complete := strings.CutSuffix(textOf(t, file), "\n"); complete {
			return status
		}
		select {
		case <-term.exited:
			return "a failure that ended the shell"
		case <-timeout:
			return fmt.Sprint("no end after ", term.limit)
		case <-time.After(10 * time.Millisecond): // polling interval
		}
	}
}

// save writes a file as the terminal's user, relative to its directory.
func (term *terminal) save(t *testing.T, name, text string) {
	t.Helper()
	term.run(t, fmt.Sprintf("mkdir -p %q; cat %q >%q", filepath.Dir(name), term.file(t, "saved", text), name), 0)
}

// file creates a file of the current script that every user can read and write.
func (term *terminal) file(t *testing.T, extension, text string) string {
	t.Helper()
	path := filepath.Join(term.dir, fmt.Sprint(term.scripts, ".", extension))
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, 0o666); err != nil {
		t.Fatal(err)
	}
	return path
}

func textOf(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestTerminalKeepsItsState(t *testing.T) {
	bash := exec.Command("bash")
	if bash.Err != nil {
		needs.NotRun(t, "%v", bash.Err)
	}
	bash.Dir = t.TempDir()
	term := openTerminal(t, bash, t.TempDir(), longest)
	term.run(t, "mkdir a; cd a; name=b/c; sleep 600 &", 0)
	term.save(t, "b/c", "saved\n")
	if got := term.run(t, "echo before; (exit 3) | cat; echo after", 3); got != "before\n" {
		t.Errorf("a script that fails printed %q", got)
	}
	if got := term.run(t, "kill %1; cat ../a/$name", 0); got != "saved\n" {
		t.Errorf("the file has %q", got)
	}
}
