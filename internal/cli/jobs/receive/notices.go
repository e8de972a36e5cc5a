package receive

import (
	"fmt"
	"io"

	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
)

// notices collects what the user must learn.
type notices struct {
	// These count backups.
	replaced tally // a task had not seen the version
	repeated tally // another task had returned it
	removed  tally
	older    tally // a task's own version, which a newer one keeps from its path

	// These count changes that were not applied.
	kept    tally // removals of a version that the task had not seen
	linked  tally // removals behind a link that leaves the directory
	absent  tally // removals of a file that is not here
	refused tally // see Refuse
}

// tally counts the cases of one kind, and describes the first.
type tally struct {
	count, shown int
	name, backup string
}

func (t *tally) add(name, backup string) {
	if t.count++; t.count == 1 {
		t.name = render.Printable(name)
		t.backup = render.Printable(backup)
	}
}

// where names the first backup, and counts the others.
func (t *tally) where() string {
	if t.count > 1 {
		return fmt.Sprintf("%s, with %s", t.backup, render.Count(t.count-1, "more backup"))
	}
	return t.backup
}

// names names the first file, and counts the others.
func (t *tally) names() string {
	if t.count > 1 {
		return fmt.Sprintf("%s and %s", t.name, render.Count(t.count-1, "more file"))
	}
	return t.name
}

// lines returns a message for each kind that has new cases. With onlyFirst, it leaves out the kinds that it has
// described before. The noun is what the user calls a task.
func (n *notices) lines(noun string, onlyFirst bool) (lines []string) {
	add := func(t *tally, format string, args ...any) {
		if t.count > t.shown && (t.shown == 0 || !onlyFirst) {
			lines = append(lines, fmt.Sprintf(format, args...))
			t.shown = t.count
		}
	}
	add(&n.replaced, "note: a returned file replaced %s; the old version is now %s", n.replaced.name, n.replaced.where())
	add(&n.removed, "note: a %s removed or moved %s; the old version is now %s", noun, n.removed.name, n.removed.where())
	add(&n.absent, "note: a %s removed or moved %s, but there is nothing to remove here, and any other copy remains", noun, n.absent.names())
	add(&n.kept, "warning: a %s removed or moved %s, but what is here stays, because that may not be the version that it had", noun, n.kept.names())
	add(&n.linked, "warning: a %s removed or moved %s, but what is here stays, because a symbolic link leads to it", noun, n.linked.names())
	add(&n.older, "warning: %s is newer than the version that a %s wrote, which is now %s", n.older.name, noun, n.older.where())
	add(&n.repeated, "warning: several %ss returned %s; it now has the last one's version, and an earlier one is %s",
		noun, n.repeated.name, n.repeated.where())
	return lines
}

// Report prints a line for each reason for which versions were backed up, or removals were not applied.
func (r *Receiver) Report(w io.Writer) {
	for _, line := range r.lines("command", false) {
		fmt.Fprintln(w, "meshnode: "+line)
	}
	if r.repeated.count > 0 {
		fmt.Fprintln(w, "hint: commands work on copies, so give each its own output, as in {#}.out")
	}
}

// Refused returns an error if any returned file was not written because of Refuse.
func (r *Receiver) Refused() error {
	if r.refused.count == 0 {
		return nil
	}
	return clierr.WithHint(fmt.Errorf("did not write %s, because a different version already exists", r.refused.names()),
		"any other files were written; add --force to replace existing files, or name another directory")
}
