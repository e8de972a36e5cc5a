package filetree

import (
	"golang.org/x/sys/unix"
)

// TimesShowWrites reports whether every write to a file in dir changes its times. In memory, a write to a
// mapped file may not.
func TimesShowWrites(dir string) bool {
	var st unix.Statfs_t
	return unix.Statfs(dir, &st) == nil && uint32(st.Type) != unix.TMPFS_MAGIC && uint32(st.Type) != unix.RAMFS_MAGIC
}
