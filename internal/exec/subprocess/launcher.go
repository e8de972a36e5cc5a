package subprocess

import (
	"cmp"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
)

// Launcher is the name of a job's file that starts each of its commands. It is a script for sh,
// which prepares an environment and then executes its arguments. The command's own text, which
// users see in logs and reports, stays as it is.
const Launcher = ".meshnode-launcher"

func hasLauncher(spec *taskSpec) bool {
	return slices.ContainsFunc(spec.Files, func(f File) bool { return f.Name == Launcher })
}

// shellCommand returns the shell that runs a command of a task.
func shellCommand(spec *taskSpec, what *shell) *exec.Cmd {
	args := []string{cmp.Or(what.name, "sh"), "-c", what.text}
	if hasLauncher(spec) {
		args = append([]string{"sh", filepath.Join(spec.Folder, Launcher)}, args...)
	}
	path, err := findShell(args[0])
	return &exec.Cmd{Path: path, Err: err, Args: args, Dir: what.dir, Env: what.env, SysProcAttr: dieWithThread()}
}

// findShell returns the path of a shell; "" means sh. It searches for sh only once.
func findShell(name string) (string, error) {
	if name == "" || name == "sh" {
		return findSh()
	}
	return exec.LookPath(name)
}

var findSh = sync.OnceValues(func() (string, error) { return exec.LookPath("sh") })
