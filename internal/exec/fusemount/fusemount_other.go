//go:build !linux

package fusemount

import "errors"

// New fails.
func New(bool) (Mount, error) { return Mount{}, errors.New("mounts inside tasks need Linux") }
