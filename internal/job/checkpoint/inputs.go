package checkpoint

import (
	"os"
	"path"
	"slices"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/sys/filetree"
)

// inputDir is a directory with inputs of a script. It is listed again only after it has changed, so that
// a capture does not cost a system call for each file of a data set.
type inputDir struct {
	inputs  []string
	removed []string
	listed  time.Time
}

// groupInputs returns the directories of the named inputs, by name.
func groupInputs(names []string) map[string]*inputDir {
	dirs := map[string]*inputDir{}
	for _, name := range names {
		parent := path.Dir(name)
		if dirs[parent] == nil {
			dirs[parent] = &inputDir{}
		}
		dirs[parent].inputs = append(dirs[parent].inputs, name)
	}
	return dirs
}

// removedInputs returns the sorted inputs that the script has removed or renamed.
func (d *scriptDir) removedInputs() (names []string) {
	for name, dir := range d.inputs {
		if info, err := d.Stat(name); err != nil || !filetree.StampOf(info).SettledAt(dir.listed) {
			dir.listed = time.Now()
			dir.removed = d.absent(name, dir.inputs)
		}
		names = append(names, dir.removed...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// absent returns those of the entries that a directory lacks. One that cannot be read lacks none.
func (d *scriptDir) absent(name string, entries []string) []string {
	dir, err := d.OpenFile(name, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if filetree.IsAbsent(err) {
		return entries
	} else if err != nil {
		return nil
	}
	defer dir.Close()
	present, err := dir.Readdirnames(-1)
	slices.Sort(present)
	return slices.DeleteFunc(slices.Clone(entries), func(entry string) bool {
		_, found := slices.BinarySearch(present, path.Base(entry))
		return found || err != nil
	})
}
