package disk

import "golang.org/x/sys/unix"

// IsServed reports whether a process serves the file system of path, as with a mount of the mesh. A node
// must not answer a request from such a file: the request may come from that process, which the kernel
// has asked for the very same bytes.
func IsServed(path string) bool {
	var st unix.Statfs_t
	return unix.Statfs(path, &st) == nil && st.Type == unix.FUSE_SUPER_MAGIC
}
