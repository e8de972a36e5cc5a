package storage

import (
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/internal/base/disk"
)

// A disk with roomyBytes and roomyFiles free is assumed not to fill within spaceTTL. If it does anyway, the write
// itself reports that.
const (
	roomyBytes = 4 << 30
	roomyFiles = 1 << 16
	spaceTTL   = 100 * time.Millisecond
)

// spaceCache spares small writes a system call each while their disk is far from full. The zero value is ready to use.
type spaceCache struct{ last atomic.Pointer[measuredSpace] }

type measuredSpace struct {
	space disk.Space
	at    time.Time
}

// of returns the space on the disk of dir, which must always be the same.
func (c *spaceCache) of(dir string, now time.Time) (disk.Space, error) {
	if last := c.last.Load(); last != nil && now.Sub(last.at) < spaceTTL {
		return last.space, nil
	}
	space, err := disk.SpaceOf(dir)
	if err == nil && space.Free >= roomyBytes && space.Files >= roomyFiles {
		c.last.Store(&measuredSpace{space, now})
	}
	return space, err
}
