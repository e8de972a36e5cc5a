package batch

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/frontend/script"
)

const (
	// maxNamedPaths bounds the paths that a warning names. Its hint has the flags for all of them.
	maxNamedPaths = 5
	// These bound, in bytes, one line of a missedLines and all of them.
	maxMissedLine  = 4 << 10
	maxMissedLines = 32 << 10
)

// describeUnsent returns a list of some paths, and a hint with the flags that provide them after the given words.
func describeUnsent(unsent []script.Unsent, lead string) (paths, hint string) {
	var names, all []string
	for _, u := range unsent {
		names = append(names, u.Path)
		for _, flag := range u.Flags {
			if !slices.Contains(all, flag) {
				all = append(all, flag)
			}
		}
	}
	hint = lead + " " + strings.Join(all, " ")
	if slices.ContainsFunc(unsent, func(u script.Unsent) bool { return len(u.Flags) == 0 }) {
		hint = "only a project gets such paths, and this directory cannot be one; submit the script from a directory of its own"
	}
	return render.Printable(quantity.JoinUpTo(names, ", ", maxNamedPaths)), render.Printable(hint)
}

// reportFiles says what a job sends, and which of the paths that its script names it does not. With strict, those
// are an error.
func reportFiles(job *script.Job, strict bool, stderr io.Writer) error {
	for _, text := range job.Notes {
		fmt.Fprintln(stderr, "meshnode: "+render.Printable(text))
	}
	if len(job.Unsent) == 0 {
		return nil
	}
	paths, hint := describeUnsent(job.Unsent, "before the script, add")
	problem := "the script names local paths that the job will not have: " + paths
	if strict {
		return clierr.WithHint(errors.New(problem), hint)
	}
	fmt.Fprintf(stderr, "meshnode: warning: %s\nhint: %s\n", problem, hint)
	return nil
}

// missedLines collects the lines in which scripts report missing files. The zero value is empty.
type missedLines struct {
	unfinished []byte
	found      strings.Builder
}

// add takes the next bytes of standard error.
func (m *missedLines) add(p []byte) {
	for line := range bytes.Lines(p) {
		room := max(0, maxMissedLine-len(m.unfinished))
		m.unfinished = append(m.unfinished, line[:min(len(line), room)]...)
		if line[len(line)-1] != '\n' {
			continue
		}
		if m.found.Len() < maxMissedLines && script.ReportsMissing(m.unfinished) {
			m.found.WriteString(string(m.unfinished) + "\n")
		}
		m.unfinished = m.unfinished[:0]
	}
}

func (m *missedLines) text() string { return m.found.String() + string(m.unfinished) }

// rankHint returns a hint if a failed rank may have missed what another rank has created, and otherwise "".
func (m *missedLines) rankHint(job *script.Job, returned map[string]bool) string {
	if job.Spec.Ranks.Nodes < 2 || !job.MissedOwn(m.text(), returned) {
		return ""
	}
	return "each rank has its own copy of the files, and does not see what the others create: " +
		"make output directories before you submit, or share one with --mount mesh:/DIR:/DIR:rw"
}

// report names the local paths among them. A script may have gone on without those, so this does not depend on
// its exit status.
func (m *missedLines) report(job *script.Job, returned map[string]bool, stderr io.Writer) {
	if missed := job.Missed(m.text(), returned); len(missed) > 0 {
		lead := "submit it again with"
		if job.HasWorkdir() {
			lead = "put that on the node, or submit it again without --workdir, and with"
		}
		paths, hint := describeUnsent(missed, lead)
		fmt.Fprintf(stderr, "meshnode: warning: the script did not find what is only on this machine: %s\nhint: %s\n", paths, hint)
	}
}
