package program

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
)

// observed is all that a run shows.
type observed struct {
	Status         int
	Stdout, Stderr string
	Files          Tree
}

// TestBothFormsAgree runs each script twice in one directory, so that the second run finds the first one's checkpoint.
func TestBothFormsAgree(t *testing.T) {
	for name, tt := range map[string]struct {
		steps      string
		own        bool
		wantOutput string // of the first run
	}{
		"files": {
			steps:      "read in.txt; append in.txt; write sub/a; append b; read sub/a; remove in.txt; remove none; read in.txt",
			wantOutput: "in.txt: input\nsub/a: j.3/1\nin.txt: missing\n",
		},
		"variables":      {steps: "print; token; flaky; pass; sleep 0s", wantOutput: "print: rate\ntoken: true\n"},
		"checkpoint":     {steps: "append b; checkpoint; read b; exit; write never", wantOutput: "b: +j.1/1\n"},
		"own checkpoint": {steps: "append b; checkpoint; read b", own: true, wantOutput: "b: +j.1/1\n"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			steps, err := ParseSteps(tt.steps)
			if err != nil {
				t.Fatal(err)
			}
			script := Script{Name: "j", Steps: steps, OwnCheckpoint: tt.own}
			if parsed, err := ParseShell(script.Shell()); err != nil || !reflect.DeepEqual(parsed, script) {
				t.Fatalf("its translation is read as %+v, %v", parsed, err)
			}

			files := Tree{"in.txt": "input"}
			dir := t.TempDir()
			Dir(dir).Write("in.txt", "input")
			for _, index := range []string{"1", "2"} {
				env := map[string]string{
					IndexVariable: index, Variable: "rate", Credential: "x", CheckpointVariable: "saved/state",
				}
				want := interpret(script, files, env)
				if index == "1" && want.Stdout != tt.wantOutput {
					t.Errorf("it prints %q, want %q", want.Stdout, tt.wantOutput)
				}
				if got := runShell(t, script, dir, env); !reflect.DeepEqual(got, want) {
					t.Errorf("as task %s, sh gives\n%+v\nand the interpreter\n%+v", index, got, want)
				}
			}
		})
	}
}

func interpret(s Script, files Tree, env map[string]string) observed {
	var stdout, stderr strings.Builder
	status := s.Run(Process{
		Files: files, Index: env[IndexVariable], Stdout: &stdout, Stderr: &stderr,
		Getenv: func(name string) string { return env[name] },
		Sleep:  func(time.Duration) bool { return true },
	})
	return observed{status, stdout.String(), stderr.String(), maps.Clone(files)}
}

func runShell(t *testing.T, s Script, dir string, env map[string]string) observed {
	t.Helper()
	var stdout, stderr strings.Builder
	cmd := exec.Command("sh", "-c", s.Shell())
	cmd.Dir = dir
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	for name, value := range env {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	if err := cmd.Run(); err != nil && !errors.As(err, new(*exec.ExitError)) {
		t.Fatal(err)
	}

	files := Tree{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files[name] = Dir(dir).Read(filepath.FromSlash(name))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return observed{cmd.ProcessState.ExitCode(), stdout.String(), stderr.String(), files}
}
