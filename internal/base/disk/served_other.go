//go:build !linux && !darwin && !freebsd

package disk

// IsServed reports whether a process may serve the file system of path. This system does not tell.
func IsServed(string) bool { return true }
