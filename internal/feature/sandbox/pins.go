//go:build linux && (amd64 || arm64)

package sandbox

import (
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// This process and the node use the paths of a command's working directory and home, so the command must not
// replace them with links. The kernel refuses that for a directory on which something is mounted anywhere in the
// namespace. Those mounts, the pins, are outside the view, because the view can outlast a command, and the
// working directory gets a new name for the next.

// pinsName is the directory, beside the views, at which the parent of the pinned directories is mounted.
const pinsName = "pins"

// pin keeps the command from renaming or removing its working directory and its home. Without namespaces,
// Landlock does that.
func (b *Box) pin() error {
	if b.view == nil {
		return nil
	}
	pins := filepath.Join(b.helper.dir, pinsName)
	if err := bind(b.parent, pins); err != nil {
		return err
	}
	b.pins = pins
	for _, dir := range []string{b.workDir, b.home} {
		if err := bind(dir, filepath.Join(pins, filepath.Base(dir))); err != nil {
			return err
		}
	}
	return nil
}

func (b *Box) unpin() {
	if b.pins != "" {
		_ = unix.Unmount(b.pins, unix.MNT_DETACH) // it is mounted, and a lazy unmount cannot be refused
	}
}

func bind(source, target string) error {
	return os.NewSyscallError("mount", unix.Mount(source, target, "", unix.MS_BIND, ""))
}
