package receive

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/frontend/dirrecord"
	"github.com/meshnode/meshnode/internal/sys/filetree"
)

// predateStep separates the times that predateEdits gives. Some file systems count nothing finer.
const predateStep = time.Microsecond

// Finish must follow the last call of Merge, even after an error. It gives the files their final times, and records them.
func (r *Receiver) Finish() {
	if len(r.Memory.arrived) > 0 {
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
		r.Memory.noteArrival(r.key(name), arrival{command.Job, version})
	}
}

// predateEdits makes the files that have arrived older than any edit that their tasks lacked, and keeps their order.
// Otherwise a program such as make would take them to be up to date.
func (r *Receiver) predateEdits() {
	m := &r.Memory
	edited, found := m.firstEdit()
	if !found {
		return
	}
	tooNew := map[int64][]string{} // the keys of such files, by their times
	for key, a := range m.arrived {
		if a.Stamp.Modified >= edited.UnixNano() && a.Link == "" && !a.Removed {
			tooNew[a.Stamp.Modified] = append(tooNew[a.Stamp.Modified], key)
		}
	}

	next := edited
	for _, modified := range slices.Backward(slices.Sorted(maps.Keys(tooNew))) {
		next = next.Add(-predateStep)
		for _, key := range tooNew[modified] {
			m.setTime(key, next)
		}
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
