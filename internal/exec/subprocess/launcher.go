package subprocess

import (
	"cmp"
	"os/exec"
	"path/filepath"
	"slices"
)

// Launcher is the name of a job's file that starts each of its commands. It is a script for sh,
// which prepares an environment and then executes its arguments. The command's own text, which
// users see in logs and reports, stays as it is.
const Launcher = ".meshnode-launcher"

// shellCommand returns the process that runs a command of a task.
func shellCommand(spec taskSpec, what shell) *exec.Cmd {
	name := cmp.Or(what.name, "sh")
	if slices.ContainsFunc(spec.Files, func(f File) bool { return f.Name == Launcher }) {
		return exec.Command("sh", filepath.Join(spec.Folder, Launcher), name, "-c", what.text)
	}
	return exec.Command(name, "-c", what.text)
}
