//go:build !linux

package mount

import (
	"context"
	"log/slog"
	"os"

	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
)

// Run fails with ErrUnsupported.
func Run(context.Context, Config) error { return ErrUnsupported }

// ServeDevice fails with ErrUnsupported.
func ServeDevice(context.Context, *os.File, *treefs.FS, func(error), *slog.Logger) (*Device, error) {
	return nil, ErrUnsupported
}
