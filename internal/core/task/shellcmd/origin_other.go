//go:build !linux

package shellcmd

import (
	"os"
	"syscall"

	"github.com/meshnode/meshnode/internal/base/disk"
)

func originOf(local string) (Origin, error) {
	info, err := os.Stat(local)
	if err != nil {
		return Origin{}, err
	}
	return Origin{Inode: info.Sys().(*syscall.Stat_t).Ino, Changed: disk.ChangeTime(info).UnixNano()}, nil
}
