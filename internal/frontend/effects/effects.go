// Package effects tells the user what commands did only on their workers, and passes on their warnings.
//
// A [Lost] is not safe for concurrent use.
package effects

import (
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/compat/parallel"
	"github.com/meshnode/meshnode/internal/compat/parallel/bundle"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/launcher"
	"github.com/meshnode/meshnode/protocol"
)

// Lost summarizes the changes to files that commands made only on their workers, and the modules that
// they did not get there.
type Lost struct {
	Modules launcher.ModuleNotices // the caller writes the commands' standard error to it
	// ChangesNodes means that the commands are meant to change their nodes' own files, as with each --nonall.
	ChangesNodes bool

	commands int
	first    *shellcmd.Outcome // of the command with the lowest number
	args     []bundle.Path     // its arguments that were sent as files, if known
	warnings warnings          // of all commands
	kept     bool              // a worker has kept some of the files
	// These are the first of any command, because the command with the lowest number may have only one kind.
	left, removed []string
}

// Add records the lost changes of one command, if it has any.
func (l *Lost) Add(end *shellcmd.Outcome, args []bundle.Path) {
	l.kept = l.kept || end.Kept
	for _, text := range end.Warnings {
		l.warnings.add(text)
	}
	if !l.ChangesNodes {
		end = withNodeFiles(end)
	}
	if end.LostEffects() == "" {
		return
	}
	isFirst := l.first == nil || end.Seq < l.first.Seq
	if len(end.Left) > 0 && (isFirst || l.left == nil) {
		l.left = end.Left
	}
	if len(end.Removed) > 0 && (isFirst || l.removed == nil) {
		l.removed = end.Removed
	}
	l.commands++
	if isFirst {
		l.first, l.args = end, args
	}
}

// withNodeFiles returns an outcome whose Left also has the files on the worker that this machine cannot see.
func withNodeFiles(end *shellcmd.Outcome) *shellcmd.Outcome {
	extended := *end
	extended.Left = slices.Clip(end.Left)
	for _, f := range end.OnNode {
		if !f.Origin.IsAt(f.Path) {
			extended.Left = append(extended.Left, f.Path)
		}
	}
	return &extended
}

// IsOfScripts reports whether it has something that only scripts report.
func (l *Lost) IsOfScripts() bool { return l.kept || len(l.warnings.texts) > 0 }

// PrintWarnings prints only the warnings of the commands and of their modules.
func (l *Lost) PrintWarnings(w io.Writer) {
	for _, text := range l.Modules.Warnings {
		fmt.Fprintln(w, "meshnode: warning: "+termtext.Printable(text))
	}
	l.warnings.print(w)
}

// PrintScript is like Print for the scripts of a job.
func (l *Lost) PrintScript(w io.Writer, job protocol.CID) {
	l.PrintWarnings(w)
	if len(l.removed) > 0 {
		fmt.Fprintf(w, "meshnode: warning: the script removed or moved %s only on the worker, and your copy remains\n",
			termtext.Printable(strings.Join(l.removed, ", ")))
	}
	if len(l.left) == 0 {
		return
	}
	fmt.Fprintf(w, "meshnode: warning: the script wrote %s only on the worker\n", termtext.Printable(strings.Join(l.left, ", ")))
	fmt.Fprint(w, "hint: name such files with --return")
	if slices.ContainsFunc(l.left, path.IsAbs) {
		fmt.Fprint(w, " (an absolute path needs --project)")
	}
	if l.kept {
		fmt.Fprintf(w, ", or fetch them within three days with: meshnode job result %s --leftovers --files DIR", job)
	}
	fmt.Fprintln(w)
}

// Print writes a warning with a hint if any command lost changes.
func (l *Lost) Print(w io.Writer) {
	l.PrintWarnings(w)
	if l.first == nil {
		return
	}
	text := fmt.Sprintf("command %d %s", l.first.Seq, termtext.Printable(l.first.LostEffects()))
	if l.commands > 1 {
		text += fmt.Sprintf(", and %s also changed files there", quantity.Count(l.commands-1, "more command"))
	}
	hint := "commands work on copies, so the files on this machine remain"
	if len(l.first.Left) > 0 && isOutside(l.first.Left[0]) {
		hint = "write results to the working directory and name them with --return, and remove temporary files"
	} else if len(l.first.Left) > 0 {
		hint = "commands work on copies; to get such files back, add --return " + shellword.Quote(returnPattern(l.args, l.first.Left[0]))
	}
	fmt.Fprintf(w, "meshnode: warning: %s\nhint: %s\n", text, termtext.Printable(hint))
}

// isOutside reports whether a name in Outcome.Left is in a directory from which --return cannot take files.
func isOutside(name string) bool {
	return path.IsAbs(name) || strings.HasPrefix(name, shellcmd.HomePrefix) || strings.HasPrefix(name, shellcmd.TempDir)
}

// returnPattern generalizes the name of an output file to a value of --return for all commands.
func returnPattern(args []bundle.Path, name string) string {
	for _, arg := range args {
		for _, text := range []string{"{}", "{.}", "{/}", "{/.}"} {
			t, err := parallel.Parse(text, parallel.Syntax{})
			if err != nil {
				continue
			}
			part := t.Render(&parallel.Job{Args: []string{path.Clean(arg.Remote)}})
			rest, ok := strings.CutPrefix(name, part)
			atBoundary := rest == "" || strings.ContainsAny(rest[:1], "._-/")
			if ok && part != "" && atBoundary {
				return text + rest
			}
		}
	}
	return name
}
