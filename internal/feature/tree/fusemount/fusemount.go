// Package fusemount creates FUSE mounts that are attached nowhere yet, without root and without
// fusermount. One process can then serve such a mount, and another attach it in its own namespace.
//
// The functions are safe for concurrent use.
package fusemount

import "os"

// Mount is a new FUSE file system. It ends when Tree is closed and no namespace has it. Until Device is
// served or closed, every access to it blocks.
type Mount struct {
	Device *os.File // carries the kernel's requests
	Tree   *os.File // for move_mount(2)
}

// Close closes the descriptors that are still open.
func (m Mount) Close() {
	_ = m.Device.Close()
	_ = m.Tree.Close()
}

// Probe returns why this process cannot create mounts, and what would allow it, or nil.
func Probe() error {
	m, err := New(false)
	if err == nil {
		m.Close()
	}
	return err
}
