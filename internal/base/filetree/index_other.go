//go:build !linux && !darwin && !freebsd

package filetree

// classify returns the kind of the file system that holds a path.
func classify(string) fileSystem { return untrusted }
