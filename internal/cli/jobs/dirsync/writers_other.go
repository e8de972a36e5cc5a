//go:build !linux

package dirsync

// isBeingWritten reports false, because only Linux can tell.
func (*Dir) isBeingWritten(string) bool { return false }
