package result

import (
	"fmt"
	"io"
	"strings"

	"github.com/meshnode/meshnode/internal/base/location"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/frontend/receive"
)

// summary says in one line what has arrived in o.Files.
func (o Output) summary(changes receive.Changes) string {
	verb := "wrote"
	if o.DryRun {
		verb = "would write"
	} else if o.Leftovers {
		verb = "fetched"
	}
	written, replaced := changes.Count(receive.Written), changes.Count(receive.Replaced)
	line := fmt.Sprintf("%s %s to %s", verb, quantity.Count(written+replaced, "file"), termtext.Printable(location.Redact(o.Files)))
	if !o.HasLocalFiles() || len(changes) == 0 { // an upload does not tell what it has replaced
		return line
	}

	var parts []string
	add := func(count int, one, many string) {
		if count > 0 {
			parts = append(parts, quantity.CountAs(count, one, many))
		}
	}
	add(written, "new", "new")
	add(replaced, "replaced", "replaced")
	add(changes.Count(receive.Removed), "removed", "removed")
	add(changes.Count(receive.Unchanged), "unchanged", "unchanged")
	add(changes.Count(receive.Conflict), "conflict", "conflicts")
	add(changes.Count(receive.Failed), "failed", "failed")
	return fmt.Sprintf("%s (%s)", line, strings.Join(parts, ", "))
}

// PrintChanges prints a line for each path that is not unchanged.
func PrintChanges(w io.Writer, changes receive.Changes) error {
	for _, c := range changes {
		if c.Action == receive.Unchanged {
			continue
		}
		line := fmt.Sprintf("%-8s  %s", c.Action, termtext.Printable(c.Path))
		if c.Reason != "" {
			line += " (" + c.Reason + ")"
		}
		if _, err := fmt.Fprintln(w, line); err != nil {
			return err
		}
	}
	return nil
}
