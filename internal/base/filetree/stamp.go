package filetree

import (
	"io/fs"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/disk"
)

const (
	// Tick exceeds the resolution of file times on the native file systems of Linux and macOS.
	Tick = 12 * time.Millisecond
	// coarseTick is the resolution on those that count whole seconds. FAT counts only every second one.
	coarseTick = 2 * time.Second
)

// Stamp identifies a version of a local file. It includes the change time, which no program can set, so it
// shows an edit that keeps the size and restores the modification time.
//
// Equal stamps mean equal content only if the first was settled when the content was seen; see SettledAt.
// Different stamps do not mean different content: a rename, a new hard link and a chmod all set the change time.
type Stamp struct {
	Device   uint64
	Inode    uint64
	Size     int64
	Mode     fs.FileMode
	Modified int64 // in Unix nanoseconds
	Changed  int64 // likewise
}

// StampOf returns the stamp of a local file.
func StampOf(info fs.FileInfo) Stamp {
	st := info.Sys().(*syscall.Stat_t)
	return Stamp{
		Device:   uint64(st.Dev), // it is signed on macOS
		Inode:    st.Ino,
		Size:     info.Size(),
		Mode:     info.Mode(),
		Modified: info.ModTime().UnixNano(),
		Changed:  disk.ChangeTime(info).UnixNano(),
	}
}

// SettledAt reports whether the file's last change was certainly before t. Any write from t on then gives it
// another stamp. A newer stamp is racy: a second write within the same tick of the clock would not show.
func (s Stamp) SettledAt(t time.Time) bool {
	tick := Tick
	if s.Changed%int64(time.Second) == 0 {
		tick = coarseTick
	}
	return time.Unix(0, s.Changed).Add(tick).Before(t)
}

// AwaitSettled waits until the stamp is settled, which takes at most one tick of its file system. It does not
// wait for a change time in the future, which a file server with another clock may report.
func (s Stamp) AwaitSettled() {
	for now := time.Now(); !s.SettledAt(now) && s.Changed <= now.UnixNano(); now = time.Now() {
		time.Sleep(Tick)
	}
}

// Resembles reports whether two stamps differ at most in their change times. If those differ, only the content
// tells an edit that has restored the modification time from a rename, a new hard link or a redundant chmod.
func (s Stamp) Resembles(o Stamp) bool {
	s.Changed = o.Changed
	return s == o
}

// SameFile reports whether two stamps are of one file, in any version.
func (s Stamp) SameFile(o Stamp) bool { return s.Device == o.Device && s.Inode == o.Inode }
