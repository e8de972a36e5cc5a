//go:build !linux

package socketpath

import (
	"fmt"
	"path/filepath"
)

// In returns the path of a socket in dir. The release function does nothing on this system.
func In(dir, name string) (path string, release func(), err error) {
	full := filepath.Join(dir, name)
	if len(full) > maxLength {
		return "", nil, fmt.Errorf("the path of the node's socket has %d bytes, but this system allows %d: choose a shorter directory than %s",
			len(full), maxLength, dir)
	}
	return full, func() {}, nil
}
