//go:build !linux

package mount

import "context"

// Run fails with ErrUnsupported.
func Run(context.Context, Config) error { return ErrUnsupported }
