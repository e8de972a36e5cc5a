//go:build !linux || !(amd64 || arm64)

package fusemount

import "errors"

// New fails, also on the Linux platforms on which package sandbox cannot attach a mount.
func New(bool) (Mount, error) {
	return Mount{}, errors.New("mounts inside tasks need Linux on amd64 or arm64")
}
