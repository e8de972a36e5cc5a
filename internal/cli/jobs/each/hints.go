package each

import (
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/ui/advice"
	"github.com/meshnode/meshnode/internal/compat/parallel/bundle"
	"github.com/meshnode/meshnode/internal/compat/parallel/plan"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
)

// maxTail is how much of a command's standard error is kept to diagnose its failure.
const maxTail = 4 << 10

// maxMissingOutputs bounds the files that a warning names.
const maxMissingOutputs = 5

// tail is a writer that keeps the last bytes written to it.
type tail struct{ text []byte }

func (t *tail) Write(b []byte) (int, error) {
	t.text = append(t.text, b[max(0, len(b)-maxTail):]...)
	if len(t.text) > 2*maxTail {
		t.text = append(t.text[:0], t.text[len(t.text)-maxTail:]...)
	}
	return len(b), nil
}

// bashSyntaxError matches the errors that a POSIX sh prints for bash syntax.
var bashSyntaxError = regexp.MustCompile(`(?m)^(sh|/bin/sh): .*(\[\[: not found|Syntax error: ` +
	`(redirection unexpected|"\(" unexpected)|Bad substitution|shopt: not found|declare: not found|source: not found|let: not found)`)

// missingFile returns a hint for a failed command that needed a local file or directory, a program or bash. It
// returns "" if the command's status and standard error suggest none of them.
func missingFile(p *plan.Plan, x *outcome) string {
	if p.Shell == "" && bashSyntaxError.MatchString(x.stderr) {
		return "commands run in sh, which lacks bash syntax: add --shell bash"
	}
	if hint := unsentArgument(p, x.job, x.stderr, true); hint != "" {
		return hint
	}
	wasSent := func(name string) bool {
		_, sent := x.job.Packed.Input(path.Join(x.job.Shell.Dir, name))
		return sent
	}
	for _, word := range advice.WordSeparator.Split(x.job.Shell.Command, -1) {
		name := strings.TrimPrefix(word, "./")
		switch missing := name != "" && advice.Mentions(x.stderr, name); {
		case !missing || !advice.IsLocalFile(name):
		case p.Options.Workdir != "" && !wasSent(name):
			return fmt.Sprintf("%s is a local file; put it on the nodes, or run the commands without --workdir, and with --file %s",
				name, shellword.Quote(name))
		case !wasSent(name) && isInProject(p.Options, name):
			return ""
		case !wasSent(name):
			call := ""
			if x.end.Exit == advice.ExitNoCommand && word == name && !strings.Contains(name, "/") {
				call = ", and call it " + shellword.Quote("./"+name)
			}
			return fmt.Sprintf("%s is a local file, and commands see only the files sent with them: "+
				"before the command, add --file %s%s", name, shellword.Quote(name), call)
		case x.end.Exit == advice.ExitNoCommand && word == name && !strings.Contains(name, "/"):
			return fmt.Sprintf("the shell does not search the working directory for %s: write %s", name, shellword.Quote("./"+name))
		case x.end.Exit == advice.ExitNotExecutable:
			return fmt.Sprintf("%s is not executable: run chmod +x on it first, or name its interpreter, as in: sh %s", name, shellword.Path(name))
		}
	}
	if x.end.Exit == advice.ExitNoCommand && p.Options.Image == nil {
		return missingProgramHint(p.Options)
	}
	switch {
	case p.Options.Workdir != "":
		return ""
	case len(x.job.Shell.Returns) > 0:
		return missingOutputDirectory(x)
	}
	return unsentDirectory(p.Options, x)
}

// isInProject reports whether a path needs no guess after a failure, whose report names it unless it was sent.
func isInProject(o *plan.Options, name string) bool { return o.Project && filepath.IsLocal(name) }

// missingProgramHint names the ways to provide a program that the options do not yet use, and do not exclude.
func missingProgramHint(o *plan.Options) string {
	const lead = "the node probably lacks a program or a shared library: install it there"
	switch {
	case o.PythonEnv != "":
		return lead + " or in your environment, or use --image"
	case o.Project || o.Workdir != "": // a project may have no environment
		return lead + ", send an environment that has it with --python-env ENV, or use --image"
	}
	return lead + ", send your environment with --project or --python-env ENV, or use --image"
}

// missingOutputDirectory returns a hint if a command may have missed a directory of --return, which this machine
// lacks too.
func missingOutputDirectory(x *outcome) string {
	for _, dir := range x.job.Packed.MissingOutputDirs() {
		if mentionsPathIn(x.stderr, strings.TrimPrefix(dir, "/")) {
			return fmt.Sprintf("commands get a directory of --return only if it exists here, and %s does not: "+
				"create such directories with mkdir -p, here or in the command", termtext.Printable(dir))
		}
	}
	return ""
}

// mentionsPathIn reports whether log contains a path that starts with the directory dir, or passes through it.
func mentionsPathIn(log, dir string) bool {
	words := " " + advice.WordSeparator.ReplaceAllString(plainQuotes.Replace(log), " ")
	return strings.Contains(words, " "+dir+"/") || strings.Contains(words, "/"+dir+"/")
}

// unsentDirectory returns a hint if a command may have missed a directory that only this machine has.
func unsentDirectory(o *plan.Options, x *outcome) string {
	for _, word := range advice.WordSeparator.Split(x.job.Shell.Command, -1) {
		dir := path.Dir(word)
		isRelativePath := dir != "." && !path.IsAbs(word) && !isPartOfArgument(x.job, word)
		if !isRelativePath || isInProject(o, word) || !strings.Contains(x.stderr, word) {
			continue
		}
		_, wasSent := x.job.Packed.Input(path.Join(x.job.Shell.Dir, word))
		if info, err := os.Stat(dir); err == nil && info.IsDir() && !wasSent {
			return directoryHint(word)
		}
	}
	return ""
}

// isPartOfArgument reports whether word is only a piece of a file argument, such as dir/my of "dir/my file".
func isPartOfArgument(j *plan.Job, word string) bool {
	return slices.ContainsFunc(j.Args, func(arg string) bool {
		isPiece := arg != word && slices.Contains(advice.WordSeparator.Split(arg, -1), word)
		return isPiece && advice.IsLocalFile(arg)
	})
}

// directoryHint says how a command gets the local directory of a path or pattern. --return creates it empty, so a
// command that reads there could then succeed with no input.
func directoryHint(word string) string {
	dir := path.Dir(word)
	asOutput := fmt.Sprintf("is an output, add --return %s, which also creates that directory for the command",
		shellword.Quote(dir+"/*"))
	if matches, _ := filepath.Glob(path.Clean(word)); len(matches) == 0 {
		return fmt.Sprintf("if %s %s", termtext.Printable(word), asOutput)
	}
	return fmt.Sprintf("if %s is an input, %s; if it %s", termtext.Printable(word), sendingRemedy(word), asOutput)
}

// sendingRemedy says how to send a local directory, or the files that match a pattern. It never names a directory
// above the working directory, which may hold much else.
func sendingRemedy(word string) string {
	dir := path.Clean(word)
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		dir = path.Dir(dir)
	}
	if holdsWorkingDirectory(dir) {
		return "add --file for each file that the command reads"
	}
	return "add --file " + shellword.Quote(dir)
}

// holdsWorkingDirectory reports whether dir is the working directory or an ancestor, or might be.
func holdsWorkingDirectory(dir string) bool {
	cwd, err := os.Getwd()
	if err != nil {
		return true
	}
	rest, err := filepath.Rel(filepath.Join(cwd, dir), cwd)
	return err != nil || filepath.IsLocal(rest)
}

// warnOfMissingOutputs names the returned files that this machine lacks although a resumed run skips their commands.
func warnOfMissingOutputs(w io.Writer, all, pending []*plan.Job, o *plan.Options) {
	isPending := map[*plan.Job]bool{}
	for _, j := range pending {
		isPending[j] = true
	}
	var missing []string
	for _, j := range all {
		if !isPending[j] {
			missing = append(missing, j.Packed.MissingOutputs()...)
		}
	}
	if len(missing) == 0 {
		return
	}
	remedy := "remove their lines from " + termtext.Printable(strings.TrimPrefix(o.Joblog, "+"))
	if !o.ResumeFailed {
		remedy += ", or use --resume-failed if they have failed"
	}
	fmt.Fprintf(w, "meshnode: warning: the job log skips commands whose returned files are not here: %s\n",
		termtext.Printable(quantity.JoinUpTo(missing, ", ", maxMissingOutputs)))
	fmt.Fprintf(w, "hint: to run those commands again, %s\n", remedy)
}

// unsentArgument returns a hint if a command's standard error mentions an argument that names
// something that was not sent with it, such as a local directory. Otherwise it returns "".
func unsentArgument(p *plan.Plan, j *plan.Job, stderr string, failed bool) string {
	stderr = plainQuotes.Replace(stderr)
	for _, arg := range j.Args {
		if inTree, is := strings.CutPrefix(arg, "mesh:/"); is && advice.Mentions(stderr, arg) {
			return termtext.Printable(arg) + " is passed as a plain string; to use files of the shared tree, " +
				"add --file " + shellword.Quote(arg) + ", or run meshnode mount ~/mesh and pass ::: ~/mesh/" + shellword.Quote(inTree)
		}
		if p.Rules.Args == bundle.SendNone || !advice.Mentions(stderr, strings.TrimRight(arg, "/")) {
			continue
		}
		info, err := os.Stat(arg)
		if err != nil || info.Mode().IsRegular() {
			continue
		}
		if !info.IsDir() {
			return fmt.Sprintf("%s is %s, and only regular files are sent as arguments: use --pipe to pass its contents",
				termtext.Printable(arg), unixfs.KindOf(info.Mode()))
		}
		isExplained := failed && isInProject(p.Options, arg)
		if p.Rules.Args == bundle.SendFiles && !isExplained {
			return termtext.Printable(arg) + " is a local directory: add --transfer to send directories"
		}
	}
	return ""
}

// plainQuotes replaces the quotes that GNU tools print in a UTF-8 locale.
var plainQuotes = strings.NewReplacer("‘", "'", "’", "'")
