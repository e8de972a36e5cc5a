package receive

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/shellword"
)

// unapplied returns the tallies of the changes that have given way to another version.
func (r *Receiver) unapplied() []*tally {
	return []*tally{&r.collided, &r.refused, &r.unsent, &r.conflicts, &r.deleted, &r.kept, &r.linked, &r.spared, &r.mixed, &r.stale}
}

// Failures counts the changes that have not arrived so far.
func (r *Receiver) Failures() int {
	count := r.failed.count + len(r.withheld)
	for _, t := range r.unapplied() {
		count += t.count
	}
	return count
}

// IsIncomplete reports whether a file could not be written, so that fetching again may help.
func (r *Receiver) IsIncomplete() bool { return r.failed.count > 0 }

// Err returns an error unless every change has arrived. With Replace, the user accepts that a removal or a protected
// entry gives way. Report prints the details.
func (r *Receiver) Err() error {
	r.countStrays()
	verb, rest := "did not", "any other files were written"
	if r.isDryRun() {
		verb, rest = "would not", "any other files would be written"
	}

	switch {
	case r.failed.count > 0 && r.refused.count > 0:
		return fmt.Errorf("could not write %s, and %s replace %s without --force; %s", r.failed.names(), verb, r.refused.names(), rest)
	case r.failed.count > 0:
		return fmt.Errorf("could not write %s; %s", r.failed.names(), rest)
	case r.collided.count > 0:
		return cause.WithHint(fmt.Errorf("the changes to %s collide; %s", r.collided.names(), rest),
			"give each command its own file, append with >>, or remove a temporary file at the end; --return selects what comes back")
	case r.Existing == Replace:
		return nil
	case r.refused.count > 0:
		return cause.WithHint(fmt.Errorf("%s write %s, because a different version already exists", verb, r.refused.names()),
			rest+"; add --force to replace existing files, or name another directory")
	case r.unsent.count > 0 && r.Existing == BackUp:
		return cause.WithHint(fmt.Errorf("%s replace %s; %s", verb, r.unsent.names(), rest), r.unsentHint(r.unsent.name))
	}

	var conflicts tally
	for _, t := range append(r.unapplied(), &tally{paths: r.withheld}) {
		for _, name := range t.paths {
			conflicts.add(name, "")
		}
	}
	if conflicts.count == 0 {
		return nil
	}
	err := fmt.Errorf("%s apply the job's changes to %s; %s", verb, conflicts.names(), rest)
	if r.conflicts.count+r.deleted.count+r.unsent.count == 0 { // --force would not apply them either
		return err
	}
	return cause.WithHint(err, "to take the job's versions, and keep yours as backups, run: meshnode job result JOB --files DIR --force")
}

// unsentHint says how a command can change a local file whose version it has not replaced.
func (r *Receiver) unsentHint(local string) string {
	name := shellword.Quote(local)
	if target := r.outsideTarget(local); target != "" {
		return fmt.Sprintf("%s is a link that leaves the directory, and no write follows such a link; "+
			"write %[2]s in the command instead, and add --project --file %[2]s --return %[2]s --return .", name, shellword.Quote(target))
	}
	return fmt.Sprintf("add --file %[1]s if the command reads it or appends to it, or --return %[1]s if it is an output", name)
}

// outsideTarget returns the relative path to which a link leads, if that is outside the directory, and otherwise "".
func (r *Receiver) outsideTarget(link string) string {
	if _, err := os.Readlink(link); err != nil {
		return ""
	}
	dir, _ := physical(filepath.Clean(r.Dir)) // Rel fails for ""
	target, _ := physical(link)
	relative, err := filepath.Rel(dir, target)
	if err != nil || filepath.IsLocal(relative) {
		return ""
	}
	return relative
}
