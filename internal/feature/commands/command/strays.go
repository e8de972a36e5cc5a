package command

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/meshnode/meshnode/internal/feature/sandbox/rootfs"
)

// handleStrays returns warnings about what a command has created beside its places. An unconfined command that
// would work without places expects the node's own directories there, so its files are copied to those.
func (h *handler) handleStrays(t *task) (warnings []string) {
	if len(t.placement.Scaffolds) == 0 {
		return nil
	}
	var strays []rootfs.Stray
	_ = h.asCommand(t, func() error { // the command has run in this sandbox, so it can be entered
		strays = t.placement.Strays()
		return nil
	})
	keeps := t.Sandbox == nil && slices.ContainsFunc(t.layout.Places, func(p rootfs.Place) bool { return p.Own != nil })
	var kept, lost []string
	for _, s := range strays {
		if keeps && os.MkdirAll(filepath.Dir(s.Path), 0o777) == nil && copyNew(s.Local, s.Path) == nil {
			kept = append(kept, s.Path)
		} else {
			lost = append(lost, s.Path)
		}
	}
	const remedy = "name it with --return and add --project"
	if len(kept) > 0 {
		warnings = append(warnings, "the command created "+listPaths(kept)+" only on its node; to get it here, "+remedy)
	}
	if len(lost) > 0 {
		warnings = append(warnings, "the command created "+listPaths(lost)+" outside the paths that were sent, which is lost; to keep it, "+remedy)
	}
	return warnings
}

// copyNew copies a file, a link or a directory, and skips anything else. Other tasks may have created the same
// names meanwhile, so it merges directories and replaces nothing.
func copyNew(from, to string) error {
	info, err := os.Lstat(from)
	switch {
	case err != nil:
		return err
	case info.IsDir():
		return copyNewDir(from, to, info)
	case info.Mode().IsRegular():
		return copyNewFile(from, to, info)
	case info.Mode()&fs.ModeSymlink != 0:
		target, err := os.Readlink(from)
		if err != nil {
			return err
		}
		return os.Symlink(target, to)
	}
	return nil
}

func copyNewDir(from, to string, info fs.FileInfo) error {
	if err := os.MkdirAll(to, info.Mode().Perm()|0o700); err != nil {
		return err
	}
	entries, err := os.ReadDir(from)
	for _, e := range entries {
		err = errors.Join(err, copyNew(filepath.Join(from, e.Name()), filepath.Join(to, e.Name())))
	}
	return err
}

func copyNewFile(from, to string, info fs.FileInfo) error {
	if os.Link(from, to) == nil {
		return nil
	}
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, info.Mode().Perm())
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	if err = errors.Join(err, out.Close()); err != nil {
		return errors.Join(err, os.Remove(to))
	}
	return os.Chtimes(to, info.ModTime(), info.ModTime())
}
