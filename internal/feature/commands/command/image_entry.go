package command

import (
	"fmt"
	"os/exec"
	"path"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/core/task/workspace"
	"github.com/meshnode/meshnode/internal/feature/sandbox/overlay"
	"github.com/meshnode/meshnode/internal/feature/sandbox/pathset"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
)

// An entry point starts in its image's WORKDIR only if the job sends and returns no files. Those are in the
// task's directory, so it starts there otherwise.

// scratchDirs hold no results, even if the WORKDIR is the root directory.
var scratchDirs = []string{"tmp", "run", "var"}

// entryWords returns the program and arguments of a text that runs the entry point. A nil Image has none.
func (i *Image) entryWords(text string) (words []string, isEntry bool) {
	args, isEntry := shellcmd.EntryArgs(text)
	if i == nil || !isEntry {
		return nil, false
	}
	if len(args) == 0 {
		args = i.Cmd
	}
	return slices.Concat(i.Entrypoint, args), true
}

// workDir returns the absolute WORKDIR, or "". A nil Image has none.
func (i *Image) workDir() string {
	if i == nil || i.WorkDir == "" {
		return ""
	}
	return path.Join("/", i.WorkDir)
}

// entryDirOf returns the directory in which a command starts instead of its usual one, or "".
func (t *task) entryDirOf(e *shellcmd.Command) string {
	if _, isEntry := t.Image.entryWords(e.Command); !isEntry || t.hasFiles(e) {
		return ""
	}
	return t.Image.workDir()
}

// hasFiles reports whether a command gets or returns any files of its job.
func (t *task) hasFiles(e *shellcmd.Command) bool {
	isInput := func(f subprocess.File) bool { return f.Name != shellcmd.Launcher }
	if len(e.Files) > 0 || len(e.Returns) > 0 || slices.ContainsFunc(t.Files.Shipped, isInput) {
		return true
	}
	return slices.ContainsFunc([]string{t.Files.Set, t.Files.After}, func(dir string) bool {
		source, err := workspace.ReadSource(dir, ".") // filling the task's directory reports an error
		return err == nil && len(source.Files) > 0
	})
}

func (t *task) entryPoint(words []string, dir string, env []string) *exec.Cmd {
	if len(words) > 0 && hasLauncher(t) {
		return t.shellProcess(withLauncher(t, append(t.dottedPrefix(words[0]), words...)), dir, env)
	}
	return t.Image.command(words, dir, env)
}

// noteWorkDir adds to a command's outcome what its user may have expected of the image's WORKDIR.
func (t *task) noteWorkDir(e *shellcmd.Command, end *shellcmd.Outcome) {
	dir := t.Image.workDir()
	if dir == "" {
		return
	}
	warn := func(format string, args ...any) {
		end.Warnings = append(end.Warnings, strings.ToValidUTF8(fmt.Sprintf(format, args...), "?"))
	}
	words, _ := t.Image.entryWords(e.Command)
	if len(words) > 0 && t.entryDir == "" && end.Failed() {
		warn("the entry point ran in the task's directory, because the job sends or returns files; to run it in its WORKDIR, "+
			"with those files in $OLDPWD, submit this command without --entrypoint: -- %s",
			shellcmd.Abbreviate(quoteWord(shellCode(dir, words))))
	}
	if dir == "/" && t.entryDir == "" { // any change to the image would count
		return
	}
	if lost := t.writtenBelow(dir); len(lost) > 0 {
		warn("the command wrote %s in its image, which is discarded; to keep files, write them to the task's directory "+
			"and name them with --return, which also makes an entry point start there", listPaths(lost))
	}
}

// writtenBelow returns the files that the current command has written in a directory of its image, except for caches.
func (t *task) writtenBelow(dir string) []string {
	_, target, err := pathset.ResolveIn(t.Image.Root, dir)
	if err != nil {
		return nil
	}
	return overlay.Written(t.ownDir(), target, func(name string) bool {
		isScratch := target == "/" && slices.Contains(scratchDirs, name)
		return isScratch || workspace.IsCache(name) || t.imageHome.isDotFile(path.Join(dir, name))
	})
}

// shellCode returns code that runs a program, in a directory unless that is "".
func shellCode(dir string, words []string) string {
	var code []string
	if dir != "" {
		code = []string{"cd", quoteWord(dir), "&&"}
	}
	for _, word := range words {
		code = append(code, quoteWord(word))
	}
	return strings.Join(code, " ")
}

func quoteWord(word string) string {
	if word != "" && strings.Trim(word, plainCharacters) == "" {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
