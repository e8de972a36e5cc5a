package mount

import (
	"errors"
	"log/slog"

	"github.com/meshnode/meshnode/internal/server/treefs"
)

// Errors of Run.
var (
	// ErrUnsupported: this system has no FUSE that is used here.
	ErrUnsupported = errors.New("mounting is possible on Linux only; on other systems serve the tree as WebDAV, and connect to that")
	// ErrNoFUSE: the kernel's FUSE cannot be used.
	ErrNoFUSE = errors.New("FUSE cannot be used: /dev/fuse cannot be opened")
	// ErrNoHelper: an ordinary user mounts with the help of a program that is missing.
	ErrNoHelper = errors.New("mounting as an ordinary user needs fusermount3, which is not installed")
	// ErrMountpoint is wrapped by errors about the folder to mount on.
	ErrMountpoint = errors.New("it cannot be mounted on")
)

// Config says what to mount, and where. The zero value of a field means its default.
type Config struct {
	Files *treefs.FS
	Dir   string // an empty folder
	Ready func() // called when the folder can be used
	Log   *slog.Logger
}
