//go:build !linux

package daemon

import "os"

// newStateFile returns a file without a name, on the disk of dir.
func newStateFile(dir string) (*os.File, error) {
	f, err := os.CreateTemp(dir, "handover-")
	if err != nil {
		return nil, err
	}
	return f, os.Remove(f.Name())
}
