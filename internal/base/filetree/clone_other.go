//go:build !darwin

package filetree

// clone reports false. On Linux, an ordinary copy shares blocks where it can.
func clone(_, _ string) bool { return false }
