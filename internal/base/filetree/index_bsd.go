//go:build darwin || freebsd

package filetree

import "golang.org/x/sys/unix"

// classify returns the kind of the file system that holds path.
func classify(path string) fileSystem {
	var st unix.Statfs_t
	if unix.Statfs(path, &st) != nil {
		return untrusted
	}
	switch unix.ByteSliceToString(st.Fstypename[:]) {
	case "apfs", "hfs", "ufs", "zfs":
		return native
	case "nfs":
		return nfs
	}
	return untrusted
}
