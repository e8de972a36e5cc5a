//go:build !linux

package window

import (
	"errors"
	"os"
)

// memory needs the seals of Linux. Elsewhere, readers get their bytes through the socket.
type memory struct {
	file  *os.File
	bytes []byte
}

func newMemory() (*memory, error) { return nil, errors.ErrUnsupported }

func (m *memory) checkAllocated() error { return errors.ErrUnsupported }

func (m *memory) close() {}
