package command

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/subprocess/subprocesstest"
	"github.com/meshnode/meshnode/protocol"
)

// TestLateInput checks that a background process gets all of the input, even if it starts
// reading after the shell has exited.
func TestLateInput(t *testing.T) {
	p, in := newTestPool(t, subprocess.Config{Size: 1}), strings.Repeat("line\n", subprocess.PipeSize)
	r := runWith(t, p, subprocess.Run{Program: Single{Text: "exec 3<&0; (sleep 0.2; cat <&3) &", Setup: Setup{Linger: time.Minute}}}, in)
	if wantKind(t, r, ""); r.Out != in {
		t.Errorf("it read %d of %d bytes", len(r.Out), len(in))
	}
}

// TestLateOutput checks that a background process may print after the command exits, and
// that one that never closes its output causes a failure instead of a truncated result.
func TestLateOutput(t *testing.T) {
	t.Parallel()
	p := newTestPool(t, subprocess.Config{Size: 1})
	run := func(command string, linger time.Duration) subprocesstest.Result {
		return runWith(t, p, subprocess.Run{Program: Single{Text: command, Setup: Setup{Linger: linger}}}, "one\ntwo\nthree\n")
	}
	for command, want := range map[string]string{
		"(sleep 0.5; echo late) & echo soon":       "soon\nlate\n",
		"sleep 1000 >/dev/null & echo soon":        "soon\n",
		"(sleep 0.3; setsid echo far) & exec true": "far\n",
		"(sleep 0.3; exit 3) &":                    "",
	} {
		r := run(command, time.Minute)
		if wantKind(t, r, ""); r.Out != want {
			t.Errorf("%s: %q", command, r.Out)
		}
	}
	if _, err := exec.LookPath("bash"); err == nil {
		r := run("bash -c 'tee >(sleep 0.5; wc -l) >/dev/null'", time.Minute)
		if wantKind(t, r, ""); strings.TrimSpace(r.Out) != "3" {
			t.Errorf("a process substitution: %q", r.Out)
		}
	}
	r := run("sleep 1000 & echo soon", 100*time.Millisecond)
	wantKind(t, r, protocol.FailTime)
	if !strings.Contains(r.Err.Error(), "/dev/null") {
		t.Errorf("the error has no hint: %v", r.Err)
	}
	wantKind(t, run("sleep 1000 & exit 3", time.Hour), protocol.FailExit)
	wantEmpty(t, p)
}

func TestBatchLateOutput(t *testing.T) {
	t.Parallel()
	p := newTestPool(t, subprocess.Config{Size: 1})
	var in []byte
	for i, command := range []string{"(sleep 0.3; echo late) &", "echo soon; sleep 1000 &"} {
		in = shellcmd.Append(in, &shellcmd.Command{Seq: i + 1, Command: command})
	}
	r := runWith(t, p, subprocess.Run{Program: Batch{Setup: Setup{Linger: 2 * time.Second}}}, string(in))
	if wantKind(t, r, ""); !strings.Contains(r.Out, "late\n") || !strings.Contains(r.Out, "soon\n") {
		t.Errorf("reports: %q", r.Out)
	}
}

func TestFilesAreCommands(t *testing.T) {
	p := newTestPool(t, subprocess.Config{Size: 1})
	dir := t.TempDir()
	var files []subprocess.File
	for name, text := range map[string]string{"mine": "#!/bin/sh\necho mine\n", "sort": "only data"} {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		files = append(files, subprocess.File{Name: name, Path: path, Exec: name == "mine"})
	}
	r := runWith(t, p, subprocess.Run{Program: Single{Text: "mine; sort", Setup: shipping(files...), InPath: true}}, "b\na\n")
	if wantKind(t, r, ""); r.Out != "mine\na\nb\n" {
		t.Errorf("%q", r.Out)
	}
	r = runWith(t, p, subprocess.Run{Program: Single{Text: "mine", Setup: shipping(files...)}}, "")
	wantKind(t, r, protocol.FailExit)
}
