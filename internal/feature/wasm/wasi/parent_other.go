//go:build unix && !linux

package wasi

import "runtime"

// dieWithParent only locks the thread. Without a parent-death signal, a module in an infinite loop
// outlives a killed node.
func dieWithParent() (release func()) {
	runtime.LockOSThread()
	return runtime.UnlockOSThread
}
