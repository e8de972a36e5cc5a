package disk

import (
	"os"

	"golang.org/x/sys/unix"
)

// SyncFileSystem flushes the file system that holds f.
func SyncFileSystem(f *os.File) error { return os.NewSyscallError("syncfs", unix.Syncfs(int(f.Fd()))) }
