package daemon

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/core/task/handover"
)

const (
	caseVariable = "MESHNODE_TEST_FALLBACK"
	dirVariable  = "MESHNODE_TEST_FALLBACK_DIR"
)

// TestFallBack runs this test's program in a process that restarts into itself, and fails in some way.
func TestFallBack(t *testing.T) {
	if name := os.Getenv(caseVariable); name != "" {
		fmt.Println("exit:", playRestart(name, config.Home{Dir: os.Getenv(dirVariable)}))
		return
	}
	for name, want := range map[string]string{
		"panic":           "returned with [--slots=3]: the program has crashed: a bug",
		"missing program": "returned with [--slots=3]: executing ",
		"two failures":    "exit: first; the previous program could not start again either: second",
		"after the start": "exit: late\n",
	} {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestFallBack$")
		cmd.Env = append(os.Environ(), caseVariable+"="+name, dirVariable+"="+t.TempDir())
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: want %q, got %v and:\n%s", name, want, err, out)
		}
	}
}

// playRestart is each program of a case of TestFallBack in turn.
func playRestart(name string, home config.Home) error {
	inherited, err := Inherit(home)
	defer inherited.FallBackOnPanic()
	switch {
	case err != nil:
		return err
	case inherited == nil:
		return beginRestart(name, home.Dir)
	case inherited.failure() != "" && name == "two failures":
		return inherited.FallBack(errors.New("second"))
	case inherited.failure() != "":
		return fmt.Errorf("returned with %v: %s", inherited.PreviousSettings(), inherited.failure())
	case name == "panic":
		panic("a bug")
	case name == "after the start":
		inherited.settle()
		return inherited.FallBack(errors.New("late"))
	}
	return inherited.FallBack(errors.New("first"))
}

func beginRestart(name, dir string) error {
	own := openOwnProgram()
	previous, err := own.withSettings([]string{"--slots=3"})
	if err != nil {
		return err
	}
	file, err := newStateFile(dir)
	if err != nil {
		return err
	}
	next := &successor{program: own.path, args: os.Args[1:], state: &handover.State{Format: handover.Format, Previous: previous}, file: file}
	if name == "missing program" {
		next.program = filepath.Join(dir, "missing")
	}
	return next.executeOrReturn(dir)
}

func TestCopyProgram(t *testing.T) {
	dir := t.TempDir()
	original, copied := filepath.Join(dir, "original"), filepath.Join(dir, programCopy)
	if err := os.WriteFile(original, []byte("program"), 0o700); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(original)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()

	for range 2 { // the second copy replaces the first
		if err := copyProgram(int(f.Fd()), int64(len("program")), copied); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(copied); string(got) != "program" {
			t.Errorf("the copy holds %q, %v", got, err)
		}
	}
}
