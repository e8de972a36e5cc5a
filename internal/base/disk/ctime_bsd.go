//go:build darwin || freebsd || netbsd

package disk

import (
	"io/fs"
	"syscall"
	"time"
)

// ChangeTime returns when a local file or its attributes last changed. Programs cannot set that time.
func ChangeTime(info fs.FileInfo) time.Time {
	return time.Unix(info.Sys().(*syscall.Stat_t).Ctimespec.Unix())
}
