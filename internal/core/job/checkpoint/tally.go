package checkpoint

import (
	"slices"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// tally describes a rank's outputs at one moment, without their content.
type tally struct {
	files   map[string]shellcmd.File // no directories, and nothing that belongs to the checkpoint
	removed []string                 // inputs
	stdout  int64
	doubts  []string
}

func tallyOf(c *capture) tally {
	t := tally{files: map[string]shellcmd.File{}, removed: c.removed, stdout: c.stdout, doubts: c.doubts()}
	for _, o := range c.outputs {
		if !o.Folder {
			t.files[o.Name] = o.File
		}
	}
	for _, e := range c.state {
		delete(t.files, e.Name)
	}
	return t
}

// tallyOfResumed describes the outputs with which a rank starts.
func tallyOfResumed(resumed contents) tally {
	_, outputs := resumed.split()
	t := tally{files: map[string]shellcmd.File{}, removed: resumed.removed}
	for name, e := range outputs.common {
		if name == stdoutName {
			t.stdout = e.Size
		} else if !e.Folder {
			t.files[name] = e.File
		}
	}
	return t
}

// changes names the outputs that differ in a later tally.
func (t tally) changes(later tally) (names []string) {
	if t.stdout != later.stdout {
		names = append(names, stdoutDoubt)
	}
	for name, f := range later.files {
		if old, existed := t.files[name]; !existed || !LooksSame(old, f) {
			names = append(names, name)
		}
	}
	for name := range t.files {
		if _, remains := later.files[name]; !remains {
			names = append(names, name)
		}
	}
	wasRemoved := slices.Sorted(slices.Values(t.removed))
	for _, name := range later.removed {
		if _, known := slices.BinarySearch(wasRemoved, name); !known {
			names = append(names, name)
		}
	}
	return names
}

// changedSince names the outputs that the script has changed since a tally.
func (v *saver) changedSince(t tally) []string {
	files, err := v.dir.outputs()
	if err != nil {
		return []string{otherDoubt}
	}
	now := &capture{state: v.seen, removed: v.dir.listInputs(), stdout: v.spool.size()}
	for _, e := range files {
		now.outputs = append(now.outputs, output{entry: e})
	}
	return t.changes(tallyOf(now))
}
