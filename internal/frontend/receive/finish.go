package receive

import (
	"os"
	"path/filepath"
	"time"

	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/base/merge"
	"github.com/meshnode/meshnode/internal/frontend/dirrecord"
)

// Finish must follow the last call of Merge, even after an error. It gives the files their final times, and records them.
func (r *Receiver) Finish() {
	if len(r.Memory.arrived) > 0 && !r.isDryRun() {
		r.predateEdits()
		r.Memory.save()
	}
}

// key returns the name of a local path in r.Memory.
func (r *Receiver) key(name string) string {
	if fromDir, err := filepath.Rel(filepath.Clean(r.Dir), name); err == nil {
		name = fromDir
	}
	return r.Memory.dir.Key(name)
}

// noteArrival remembers a change that was just applied to a path, if it is from a command's report.
func (r *Receiver) noteArrival(name string, task comparison, version dirrecord.Version) {
	if command, ok := task.(*byContent); ok {
		version.Task = command.Task
		version.Was = command.had()
		version.New = command.file.New
		r.Memory.noteArrival(r.key(name), arrival{command.Job, version})
	}
}

// predateEdits makes the files that have arrived older than any edit that their tasks lacked.
func (r *Receiver) predateEdits() {
	m := &r.Memory
	edited, found := m.firstEdit()
	if !found {
		return
	}
	times := map[string]time.Time{}
	for key, a := range m.arrived {
		if a.Link == "" && !a.Removed {
			times[key] = time.Unix(0, a.Stamp.Modified)
		}
	}
	for key, t := range merge.Predate(times, edited) {
		m.setTime(key, t)
	}
}

// setTime changes the time of a file that has arrived, unless the user has changed that file since.
func (m *Memory) setTime(key string, t time.Time) {
	a, path := m.arrived[key], m.dir.Path(key)
	if !a.IsAt(path) || os.Chtimes(path, time.Time{}, t) != nil {
		return
	}
	if info, err := os.Lstat(path); err == nil {
		a.Stamp = filetree.StampOf(info)
		m.arrived[key] = a
	}
}
