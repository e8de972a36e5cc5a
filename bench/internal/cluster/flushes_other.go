//go:build !linux

package cluster

// Flushes returns how often the disk of a directory has flushed its cache. Only Linux can tell.
func Flushes(string) (count int64, known bool) { return 0, false }
