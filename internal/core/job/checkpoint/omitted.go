package checkpoint

import (
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/core/task/workspace"
)

// A checkpoint omits the files that a script writes and does not return. It names them, so that the next run can be
// warned.

const (
	// maxOmitted bounds the files that the warning names. A checkpoint lists one more if there are others.
	maxOmitted = 8
	// maxExamined bounds the inputs that one save examines for edits in place, which no directory shows.
	maxExamined = 1000
)

// inputEdits is the state of the search for edited inputs. Each save continues where the last has stopped.
type inputEdits struct {
	next  int // an index of ScriptStart.Inputs
	found []string
}

// omitted returns the first files that the script has written and that the latest capture lacks, as the user knows them.
func (d *scriptDir) omitted(c *capture) (names []string) {
	if d.WorkDir == "" {
		return nil
	}
	linked := map[string]bool{} // a link can make a file part of the checkpoint, or an output
	for _, e := range c.state {
		linked[e.Name] = true
	}
	for _, o := range c.outputs {
		linked[o.Name] = true
	}
	isSaved := func(name string) bool {
		return linked[name] || shellcmd.InCheckpoint(name, d.OwnDir) || d.isReturned(name)
	}

	d.findEdits(isSaved)
	for _, name := range slices.Concat(d.edits.found, d.created(isSaved)) {
		names = append(names, d.Shown(name))
	}
	return names
}

// findEdits examines the next inputs.
func (d *scriptDir) findEdits(isSaved func(string) bool) {
	edits := &d.edits
	for range min(len(d.Inputs), maxExamined) {
		name := d.Inputs[edits.next]
		edits.next = (edits.next + 1) % len(d.Inputs)
		if len(edits.found) > maxOmitted {
			return
		}
		if d.inputs[name] != nil || isSaved(name) || slices.Contains(edits.found, name) {
			continue
		}

		e, err := filetree.Stat(d.Root, name)
		switch {
		case err != nil: // the capture notes a removal
		case e.Mode.IsDir(): // it was sent empty, so only now is it known to be a directory
			d.inputs[name] = &inputDir{}
			d.relist(name, d.inputs[name])
		case time.Unix(0, e.Stamp.Changed).After(d.Placed):
			edits.found = append(edits.found, name)
		}
	}
}

// created returns the first new files that are neither saved nor caches.
func (d *scriptDir) created(isSaved func(string) bool) (names []string) {
	filter := func(e filetree.Entry) filetree.Verdict {
		isCache := workspace.IsCache(e.Name) || workspace.IsTaggedCache(filepath.Join(d.Dir, e.Name), e)
		switch {
		case isCache || isSaved(e.Name):
			return filetree.Skip
		case e.Mode.IsRegular() || e.Target != "":
			return filetree.Keep
		}
		return filetree.Descend
	}

	var added []string
	for _, dir := range d.inputs {
		added = append(added, dir.added...)
	}
	slices.Sort(added)
	for _, name := range added {
		if len(names) > maxOmitted {
			break
		}
		if workspace.IsCache(name) || isSaved(name) {
			continue
		}
		if _, err := d.Lstat(name); err != nil { // the script has used it up since the capture
			names = append(names, name)
			continue
		}
		found, _ := filetree.Scan(d.Root, name, maxOmitted+1, filter) // even a part of the names warns
		for _, e := range found {
			names = append(names, e.Name)
		}
	}
	return names
}

// omittedWarning returns the warning for a run that resumes without some files.
func omittedWarning(names []string) string {
	list := strings.Join(names[:min(len(names), maxOmitted)], ", ")
	if len(names) > maxOmitted {
		list += " and others"
	}
	return "the script resumed without what it had written to these files, because --return does not select them: " + list
}
