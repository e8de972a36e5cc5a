//go:build !linux

package envcache

import (
	"errors"
	"os"
)

// syncFileSystem fails, because only Linux can wait for the flush of a file system.
func syncFileSystem(*os.File) error { return errors.ErrUnsupported }
