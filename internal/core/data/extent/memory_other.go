//go:build !linux

package extent

import (
	"errors"
	"os"
)

// MemoryFile fails, because only Linux has files that no disk backs.
func MemoryFile() (*os.File, error) { return nil, errors.ErrUnsupported }
