package command

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
)

// ProgramVar tells a launcher where the node's meshnode command is, which need not be in PATH.
const ProgramVar = "MESHNODE_PROGRAM"

// ForwardVar names the directory of the socket through which a script without MESHNODE_DIR opens forwards.
// Setting that variable instead would redirect the script's other commands, such as meshnode start.
const ForwardVar = "MESHNODE_FORWARD_DIR"

// OwnProgram returns the path of this program if it is the meshnode command, and "" if it only embeds a node.
var OwnProgram = sync.OnceValue(func() string {
	if info, ok := debug.ReadBuildInfo(); !ok || info.Path != "github.com/meshnode/meshnode/cmd/meshnode" {
		return ""
	}
	path, _ := os.Executable() // without it, a launcher reports that the node cannot run its job
	return path
})

func hasLauncher(t *task) bool {
	return slices.ContainsFunc(t.Files.Shipped, func(f subprocess.File) bool { return f.Name == shellcmd.Launcher })
}

// withLauncher returns the arguments that run a program in the environment of a task.
func withLauncher(t *task, args []string) []string {
	if !hasLauncher(t) {
		return args
	}
	return append([]string{"sh", filepath.Join(t.Dir, shellcmd.Launcher)}, args...)
}

// shellCommand returns the shell that runs a command of a task.
func shellCommand(t *task, what *shell) *exec.Cmd {
	text := what.text
	if what.name == "" {
		text = t.keepDotted(text)
	}
	if strings.HasPrefix(text, "-") || strings.HasPrefix(text, "+") { // the shell would take it for its own option
		text = " " + text
	}

	args := []string{cmp.Or(what.name, "sh"), "-c", text}
	if what.name != "" && hasLauncher(t) { // the launcher's sh comes between the node and this shell
		args = append(t.envPrefix(what.name, what.env, exportedFunction), args...)
	}
	return t.shellProcess(withLauncher(t, args), what.dir, what.env)
}

// shellProcess returns the process for arguments that start with a shell.
func (t *task) shellProcess(args []string, dir string, env []string) *exec.Cmd {
	path, err := t.Image.FindShell(args[0])
	return &exec.Cmd{Path: path, Err: err, Args: args, Dir: dir, Env: slices.Clip(env), SysProcAttr: dieWithThread()}
}

// findShell returns the path of a shell; "" means sh. It searches for sh only once.
func findShell(name string) (string, error) {
	if name == "" || name == "sh" {
		return findSh()
	}
	return exec.LookPath(name)
}

var findSh = sync.OnceValues(func() (string, error) { return exec.LookPath("sh") })
