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

// Device is a mount that ServeDevice serves.
type Device struct {
	// Unmounted is closed when the file system has been unmounted and all requests have returned.
	Unmounted <-chan struct{}
	// WriteBack makes the kernel pass on the changes to mapped files, which it may otherwise keep until they are unmapped.
	WriteBack func()
}
