//go:build !linux

package machine

// OwnGroup is empty: only Linux has control groups.
func OwnGroup() Group { return Group{} }
