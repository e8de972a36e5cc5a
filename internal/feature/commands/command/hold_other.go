//go:build !linux

package command

// hasUnread is never called, because only Linux holds scripts.
func hasUnread(string) bool { return false }
