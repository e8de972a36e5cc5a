package toolchain

import (
	"os"
	"time"

	"github.com/meshnode/meshnode/internal/feature/sandbox/pathset"
)

// ClockTick is the longest time in which two changes can give a file the same modification time.
const ClockTick = 10 * time.Millisecond

// Watchlist notices that paths have changed or lead elsewhere, with one stat call for each.
type Watchlist struct {
	files     map[string]os.FileInfo // nil for a missing file
	unsettled bool                   // a file was so new that its next change might not show
}

// add records the state of a path. The caller must do so before it reads the file.
func (w *Watchlist) add(path string) {
	if _, known := w.files[path]; !known {
		info, err := os.Stat(path)
		w.files[path] = info
		w.unsettled = w.unsettled || err == nil && time.Since(info.ModTime()).Abs() < ClockTick
	}
}

// Changed reports whether a path has changed. It ignores the entries of directories that all users or commands
// can write, which may change all the time.
func (w *Watchlist) Changed(writable []string) bool {
	for path, old := range w.files {
		now, _ := os.Stat(path)
		if now == nil && old == nil {
			continue
		}
		if !os.SameFile(old, now) || old.Mode() != now.Mode() ||
			!old.ModTime().Equal(now.ModTime()) && now.Mode()&0o002 == 0 && !pathset.WithinAny(path, writable) {
			return true
		}
	}
	return w.unsettled
}
