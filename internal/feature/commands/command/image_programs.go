package command

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/sandbox/pathset"
)

// A shell's statuses for a program that it cannot start.
const (
	statusCannotExecute = 126
	statusNotFound      = 127
)

// finalComment matches the comment that ends the command of an array's task. It is not inside quotes, because
// none follows.
var finalComment = regexp.MustCompile(` #[\w ]*$`)

// startError means that a command cannot start in its image on any node.
type startError struct {
	status int
	reason string
}

func (e *startError) Error() string { return e.reason }

// lacks returns the error for something that is missing from the image.
func (i *Image) lacks(what string) error {
	return &startError{statusNotFound, strings.ToValidUTF8(fmt.Sprintf("the image %s has no %s", i.Name, what), "?")}
}

// blame returns why a command has not started if that is no fault of the node. It is nil for a nil Image.
func (i *Image) blame(err error) *startError {
	if i == nil {
		return nil
	}
	if known, ok := errors.AsType[*startError](err); ok {
		return known
	}
	failed, ok := errors.AsType[*fs.PathError](err)
	if !ok || failed.Op != "fork/exec" {
		return nil
	}
	reason := strings.ToValidUTF8(fmt.Sprintf("cannot run %s in the image %s: %v", failed.Path, i.Name, failed.Err), "?")
	switch failed.Err {
	case syscall.ENOENT:
		return &startError{statusNotFound, reason + "; it or its interpreter is missing"}
	case syscall.EACCES, syscall.ENOEXEC, syscall.ENOTDIR, syscall.ELOOP, syscall.E2BIG, syscall.EINVAL:
		return &startError{statusCannotExecute, reason}
	}
	return nil
}

// find returns the first program of a name in some of the image's directories, or "".
func (i *Image) find(name, search string) string {
	for _, dir := range filepath.SplitList(search) {
		path := filepath.Join(dir, name)
		_, target, err := pathset.ResolveIn(i.Root, path)
		if err != nil || !filepath.IsAbs(dir) {
			continue
		}
		if info, err := os.Lstat(filepath.Join(i.Root, target)); err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0 {
			return path
		}
	}
	return ""
}

// FindShell returns the path of a shell inside the image; "" means sh. A nil Image searches the machine.
func (i *Image) FindShell(name string) (string, error) {
	if i == nil {
		return findShell(name)
	}
	name = cmp.Or(name, "sh")
	search := i.searchPath() + ":" + defaultImagePath
	switch {
	case filepath.IsAbs(name):
		search = "/"
	case name == "sh":
		search = "/bin:" + search
	}
	if path := i.find(name, search); path != "" {
		return path, nil
	}
	return "", i.lacks("shell " + name + ", which this command needs; run one program with literal arguments, or choose another image")
}

// withoutShell returns the process for a text that runs without a shell: the entry point, or a plain command in
// an image that has no sh. It returns nil for any other text, and for a task without an image.
func (t *task) withoutShell(text, dir string, env []string) *exec.Cmd {
	if t.Image == nil {
		return nil
	}
	if words, isEntry := t.Image.entryWords(text); isEntry {
		return t.entryPoint(words, cmp.Or(t.entryDir, dir), env)
	}
	if _, err := t.Image.FindShell(""); err == nil || hasLauncher(t) {
		return nil
	}
	args := plainWords(text)
	if args == nil {
		return nil
	}
	return t.Image.command(args, dir, env)
}

// plainWords is like literalWords, without the exec and the comment that surround the command of a script.
func plainWords(text string) []string {
	words := literalWords(finalComment.ReplaceAllString(text, ""))
	if len(words) > 1 && words[0] == "exec" {
		return words[1:]
	}
	return words
}

// command returns a process that runs a program of the image, or of the driver.
func (i *Image) command(args []string, dir string, env []string) *exec.Cmd {
	cmd := &exec.Cmd{Args: args, Dir: dir, Env: slices.Clip(env), SysProcAttr: dieWithThread()}
	search, _ := shellcmd.LookupEnv(env, "PATH")
	switch {
	case len(args) == 0 || args[0] == "":
		cmd.Err = i.lacks("entry point; name a command to run")
	case strings.Contains(args[0], "/"):
		cmd.Path = args[0]
	case i.Driver.Programs[args[0]] != "":
		cmd.Path = filepath.Join(driverBinDir, args[0])
	default:
		if cmd.Path = i.find(args[0], search); cmd.Path == "" {
			cmd.Err = i.lacks("program " + args[0] + " in its PATH")
		}
	}
	return cmd
}
