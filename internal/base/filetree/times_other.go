//go:build !linux

package filetree

// TimesShowWrites reports whether every write to a file in a directory changes its times.
func TimesShowWrites(string) bool { return true }
