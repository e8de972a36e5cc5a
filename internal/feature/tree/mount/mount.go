package mount

import (
	"errors"
	"log/slog"

	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
)

// Errors of Run.
var (
	// ErrUnsupported reports that this operating system cannot mount the tree.
	ErrUnsupported = errors.New("mounting works only on Linux; on other systems, use WebDAV")
	// ErrNoFUSE reports that the kernel's FUSE device is unavailable.
	ErrNoFUSE = errors.New("FUSE is unavailable: cannot open /dev/fuse")
	// ErrNoHelper reports that fusermount3, which users other than root need, is missing.
	ErrNoHelper = errors.New("mounting as an ordinary user needs fusermount3, which is not installed")
	// ErrMountpoint reports that the directory cannot be used as a mount point.
	ErrMountpoint = errors.New("invalid mount point")
)

// Config configures a mount. Files and Dir are required.
type Config struct {
	Files *treefs.FS
	Dir   string // an empty directory
	Ready func() // called once the mount is usable
	Log   *slog.Logger
}
