//go:build !linux

package workspace

func timesShowWrites(string) bool { return true }
