// Package mount presents the shared tree as a directory on this machine, through Linux FUSE.
//
// [Run] mounts the tree and serves it until its context ends or the directory is unmounted. It should
// have a process of its own: when that process exits for any reason, the kernel fails the pending
// requests, so the mount cannot block a node or its users forever. [ServeDevice] serves a mount that
// exists only in the namespace of a task.
//
// Package treefs defines consistency and locking. This package keeps the kernel's caches in step
// with it. The kernel has one size and one page cache per inode, so all handles of an inode show
// the same version. When a newer version is opened while an older one is still open, the newer one
// gets a new kernel inode with the same inode number.
//
// The mount supports files, directories, symbolic links, permission bits and modification times. Files
// belong to the mounting user. chown succeeds and does nothing, so that cp -a and rsync -a work.
// Hard links, extended attributes and special files are refused.
package mount
