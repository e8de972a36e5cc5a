package envcache

import (
	"os"

	"golang.org/x/sys/unix"
)

// syncFileSystem flushes the file system that holds f.
func syncFileSystem(f *os.File) error { return os.NewSyscallError("syncfs", unix.Syncfs(int(f.Fd()))) }
