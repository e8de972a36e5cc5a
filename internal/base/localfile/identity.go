package localfile

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/disk"
)

// Identity returns the device and inode of the file at path, which are the same for all processes of a
// machine. It returns "" if this process can read no file there.
func Identity(path string) string {
	var st unix.Stat_t
	if unix.Stat(path, &st) != nil || unix.Access(path, unix.R_OK) != nil {
		return ""
	}
	return fmt.Sprintf("%d:%d", st.Dev, st.Ino)
}

// List returns path and the files and directories below it, because a mount or a permission can hide any
// of them from another process. Like an import, it follows no symbolic link below path. It reports
// false if one of the files cannot be read by its size; see disk.HasTrueSize.
func List(path string) (paths []string, sized bool) {
	info, err := os.Stat(path)
	if err != nil || !info.IsDir() {
		return []string{path}, err != nil || !info.Mode().IsRegular() || disk.HasTrueSize(path, info)
	}
	sized = true
	_ = filepath.WalkDir(path+"/", func(at string, e fs.DirEntry, err error) error { // the reader reports errors
		if err != nil || e.Type() == fs.ModeSymlink {
			return nil
		}
		paths = append(paths, at)
		if !e.Type().IsRegular() {
			return nil
		}
		if info, err := e.Info(); err == nil && !disk.HasTrueSize(at, info) {
			sized = false
			return fs.SkipAll
		}
		return nil
	})
	return paths, sized
}
