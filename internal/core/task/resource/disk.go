package resource

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/lifetime"
)

const (
	// diskInterval is the minimum time between two measurements of a task's directory. The pause is
	// also at least diskPauseFactor times as long as a measurement, which visits every file.
	diskInterval    = 500 * time.Millisecond
	diskPauseFactor = 50
	// minDefaultDisk is the size that a directory may always have by default. A disk that is nearly
	// full is not the fault of a smaller one.
	minDefaultDisk = 1 << 30
	// listable is the permission that the owner of a directory needs to measure its entries.
	listable = 0o500
)

// WatchDisk measures a task's directory until done is closed. If it exceeds limit bytes, the channel
// receives the reason to kill the command. A limit of 0 allows half of the space that the directory
// could take.
func WatchDisk(dir string, limit int64, done <-chan struct{}) <-chan string {
	exceeded := make(chan string, 1)
	go func() {
		for pause := diskInterval; !lifetime.Within(pause, done); {
			began := time.Now()
			if why := diskExcess(DirSize(dir, done), limit, freeSpace(dir)); why != "" {
				exceeded <- why
				return
			}
			pause = max(diskInterval, lifetime.RestFor(diskPauseFactor, time.Since(began)))
		}
	}()
	return exceeded
}

// diskExcess returns the reason that a directory of the given size is too large, or "". The free
// space is negative if it is unknown.
func diskExcess(size, limit, free int64) string {
	switch {
	case limit > 0 && size > limit:
		return "the files in the task's directory exceed this node's limit of " + FormatBytes(limit) + "; start the node with more --task-disk"
	case limit == 0 && free >= 0 && size > max(free, minDefaultDisk):
		return "the files in the task's directory take " + FormatBytes(size) + ", over half of this node's free disk space; " +
			"to allow that, start the node with --task-disk SIZE"
	}
	return ""
}

// DirSize returns the disk space of the files in a directory, counting hard links once. It stops
// early if done is closed. Directories that the command has made unreadable are opened until it returns.
func DirSize(dir string, done <-chan struct{}) (size int64) {
	linked := map[uint64]bool{}
	var restore []func()
	defer func() {
		for _, f := range slices.Backward(restore) {
			f()
		}
	}()
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if lifetime.IsClosed(done) {
			return fs.SkipAll
		}
		if err != nil {
			return nil // the command is removing files
		}
		info, err := d.Info()
		if err != nil {
			return nil
		}
		if mode := info.Mode(); mode.IsDir() && mode&listable != listable && os.Geteuid() != 0 {
			swapMode(dir, path, mode, mode|listable)
			restore = append(restore, func() { swapMode(dir, path, mode|listable, mode) })
		}
		if st, ok := info.Sys().(*syscall.Stat_t); ok && !linked[st.Ino] {
			size += st.Blocks * 512
			if st.Nlink > 1 && !d.IsDir() {
				linked[st.Ino] = true
			}
		}
		return nil
	})
	return size
}

// swapMode changes the mode of a path in dir, unless the command has changed it first. It follows no
// link out of dir.
func swapMode(dir, path string, from, to fs.FileMode) {
	if info, err := os.Lstat(path); err != nil || info.Mode() != from {
		return
	}
	if path == dir {
		_ = os.Chmod(dir, to)
	} else if root, err := os.OpenRoot(dir); err == nil {
		defer root.Close()
		name, _ := filepath.Rel(dir, path) // path is below dir
		_ = root.Chmod(name, to)
	}
}

// freeSpace returns the bytes that are available on a directory's file system, or -1.
func freeSpace(dir string) int64 {
	space, err := disk.SpaceOf(dir)
	if err != nil || space.Total == 0 {
		return -1
	}
	return space.Free
}
