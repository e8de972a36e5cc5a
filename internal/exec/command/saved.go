package command

import (
	"io"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/exec/shellcmd"
)

// SavedFiles is what a checkpoint holds of a script's directory.
type SavedFiles struct {
	Written []shellcmd.File // by their names in that directory, with each directory before its entries
	Removed []string        // inputs, sorted
	// Open returns the content of one of Written.
	Open func(name string) (io.Reader, error)
}

// Report writes the report of a script that was stopped right after it had saved s. It has files, and no output.
func (s SavedFiles) Report(e *shellcmd.Command, to io.Writer) error {
	w := shellcmd.NewReportWriter(to)
	var lacking []string
	for i, name := range e.Returns {
		found, err := s.report(e, i, w)
		if err != nil {
			return err
		}
		if !found && e.Return(i).Glob != shellcmd.Everything {
			lacking = append(lacking, strings.ToValidUTF8(e.FromWorkDir(name), "?"))
		}
	}
	for _, name := range slices.Backward(s.Removed) { // entries before their parents
		if as, selected := removalAs(e, name, s.Removed); selected {
			if err := w.File(shellcmd.File{Name: as, Removed: true}, nil); err != nil {
				return err
			}
		}
	}

	warning := "the script was waiting to run again, so its files are those of its last checkpoint"
	if len(lacking) > 0 {
		warning += ", which lacks " + quantity.JoinUpTo(lacking, ", ", maxEffects)
	}
	end := &shellcmd.Outcome{Seq: e.Seq, Command: shellcmd.Abbreviate(shellcmd.WithoutShims(e.Command)), Warnings: []string{warning}}
	markKilled(end, syscall.SIGTERM, stoppedReason)
	return w.End(end)
}

// report adds the files that e.Returns[i] selects to a report, and reports whether there are any.
func (s SavedFiles) report(e *shellcmd.Command, i int, w *shellcmd.ReportWriter) (found bool, err error) {
	from, as := e.Return(i), e.ReportedAs(i).Base
	for _, f := range s.Written {
		name := f.Name
		rest, selected := from.Admits(f)
		leadsOut := path.IsAbs(f.Link) || !shellcmd.Inside(path.Join(path.Dir(name), f.Link))
		if !selected || f.Link != "" && leadsOut {
			continue
		}
		content, err := s.Open(name)
		if err != nil {
			return false, err
		}
		f.Name = as + rest
		if err := w.File(withPlace(e, f, name), content); err != nil {
			return false, err
		}
		found = true
	}
	return found, nil
}
