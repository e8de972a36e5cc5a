package disk

import (
	"io/fs"
	"os"
	"syscall"
	"time"
)

// SharedTime is the modification time of every file that trees share through hard links. Such a file depends
// only on its content and on whether it is a program, and any plain write shows in its time.
var SharedTime = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// SharedMode returns the mode of such a file.
func SharedMode(executable bool) fs.FileMode {
	if executable {
		return 0o755
	}
	return 0o644
}

// MakeShared gives a complete file that mode and that time.
func MakeShared(path string, executable bool) error {
	if err := os.Chmod(path, SharedMode(executable)); err != nil {
		return err
	}
	return os.Chtimes(path, time.Time{}, SharedTime)
}

// Links returns the number of names that a local file has.
func Links(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Nlink) }
