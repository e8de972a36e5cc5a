package filetree

import "golang.org/x/sys/unix"

// classify returns the kind of the file system that holds path.
func classify(path string) fileSystem {
	var st unix.Statfs_t
	if unix.Statfs(path, &st) != nil || st.Blocks == 0 || !TimesShowWrites(path) { // /proc and its like have no blocks
		return untrusted
	}
	switch uint32(st.Type) {
	case unix.NFS_SUPER_MAGIC:
		return nfs
	case unix.FUSE_SUPER_MAGIC, unix.V9FS_MAGIC, unix.MSDOS_SUPER_MAGIC, unix.EXFAT_SUPER_MAGIC,
		unix.SMB_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.AFS_SUPER_MAGIC, unix.AFS_FS_MAGIC, vboxMagic:
		return untrusted
	}
	return native
}

// vboxMagic is the type of VirtualBox's shared folders.
const vboxMagic = 0x786f4256
