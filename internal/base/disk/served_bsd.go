//go:build darwin || freebsd

package disk

import (
	"strings"

	"golang.org/x/sys/unix"
)

// IsServed reports whether a process serves the file system of path, through FUSE or WebDAV.
func IsServed(path string) bool {
	var st unix.Statfs_t
	if unix.Statfs(path, &st) != nil {
		return false
	}
	kind := unix.ByteSliceToString(st.Fstypename[:])
	return strings.Contains(kind, "fuse") || kind == "webdav"
}
