//go:build !linux

package disk

import (
	"errors"
	"os"
)

// SyncFileSystem fails, because only Linux can wait for the flush of a file system.
func SyncFileSystem(*os.File) error { return errors.ErrUnsupported }
