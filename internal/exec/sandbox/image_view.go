//go:build linux && (amd64 || arm64)

package sandbox

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/exec/sandbox/overlay"
	"github.com/meshnode/meshnode/internal/exec/sandbox/pathset"
)

// An image chooses its links, and so where a mount lands. All mount points are therefore resolved and created
// before the first mount is made, while no link can lead to the machine's files.

// changesName is the directory, beside the command's others, that gets its writes to the image.
const changesName = "image"

// move records that the mount for the path from is at the path to, because the image has links.
type move struct{ from, to string }

// mounts returns what a root adds to the mounts of a policy.
func (r *Root) mounts(confined bool) (mounts []mount) {
	for path, source := range r.Files {
		mounts = append(mounts, mount{source: source, target: path, flags: unix.MOUNT_ATTR_RDONLY})
	}
	if confined {
		return mounts
	}
	shared := slices.DeleteFunc(slices.Concat(overlay.KernelDirs, r.Shared), func(path string) bool { return path == "/" })
	for _, path := range shared {
		isInner := slices.ContainsFunc(shared, func(outer string) bool { return outer != path && pathset.Within(path, outer) })
		source, err := Resolve(path)
		if isShown := isInner && source != path; err == nil && !isShown { // through a link in the outer one
			mounts = append(mounts, mount{source: source, target: path})
		}
	}
	return mounts
}

// newView returns a view at dir that shows the image and the given mounts, each of which must follow those that
// it covers. Writes go to a new directory in parent.
func (r *Root) newView(dir, parent string, mounts []mount, network bool) (_ *view, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	tree, err := overlay.Mount(r.Image, filepath.Join(parent, changesName), dir)
	if err != nil {
		return nil, err
	}
	v := &view{dir: dir}
	defer func() {
		if err != nil {
			v.close()
		}
	}()
	if v.root, err = openExactly(unix.AT_FDCWD, dir); err != nil {
		return nil, err
	}
	if err := tree.AddSettings(r.Home, network); err != nil {
		return nil, fmt.Errorf("completing the image's /etc and /tmp: %w", err)
	}
	var landed []mount
	for _, m := range mounts {
		target, err := v.land(tree, m)
		if err != nil {
			return nil, fmt.Errorf("the image has no room for the node's %s: %w", m.target, err)
		}
		if m.target = target; target != "" {
			landed = append(landed, m)
		}
	}
	for _, path := range r.Dirs {
		_ = tree.MakeDir(path) // the command reports that it is missing
	}
	for _, m := range landed {
		if err := v.add(m); err != nil {
			return nil, err
		}
	}
	return v, nil
}

// land prepares the mount point of m, and returns its path. That is "" if the mount is left out.
func (v *view) land(tree overlay.Tree, m mount) (string, error) {
	if slices.ContainsFunc(v.moves, func(outer move) bool { return pathset.Within(m.target, outer.from) }) {
		return v.pathOf(m.target), nil
	}
	source, err := os.Lstat(m.source)
	if err != nil {
		return "", nil // it grants nothing
	}
	target, err := tree.Resolve(m.target)
	isLink := source.Mode()&fs.ModeSymlink != 0
	// The image's programs must not be replaced with the node's, but a write to the node must not vanish either.
	isSystem := pathset.Within(target, "/usr") || pathset.WithinAny(target, vitalDirs)
	yields := isLink || source.IsDir() && (m.flags&unix.MOUNT_ATTR_RDONLY != 0 || isSystem)
	if yields && (err != nil || !tree.IsVacant(target)) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	overlaps := func(other move) bool { return pathset.Within(target, other.to) || pathset.Within(other.to, target) }
	if at := slices.IndexFunc(v.moves, overlaps); at >= 0 {
		return "", errors.New("its links lead to the node's " + v.moves[at].from)
	}
	if isLink {
		return target, nil
	}
	v.moves = append(v.moves, move{m.target, target})
	return target, tree.MakeMountPoint(target, source.IsDir())
}

// pathOf returns the path without links at which the view shows a path of the machine. A nil view has no moves.
func (v *view) pathOf(path string) string {
	if v == nil {
		return path
	}
	for _, m := range v.moves {
		if pathset.Within(path, m.from) {
			return filepath.Join(m.to, path[len(m.from):])
		}
	}
	return path
}

// pathsOf applies pathOf to each path.
func (v *view) pathsOf(paths []string) (shown []string) {
	for _, path := range paths {
		shown = append(shown, v.pathOf(path))
	}
	return shown
}

// newImageView builds the root directory of a command with an image.
func (h *Helper) newImageView(b *Box, mounts []mount) (*view, error) {
	v, err := b.layout.Root.newView(filepath.Join(h.dir, "root"), b.parent, mounts, b.policy.Network)
	if err != nil || b.policy.Unconfined { // that has the machine's /dev
		return v, err
	}
	if err := v.addStandardLinks(); err != nil {
		v.close()
		return nil, err
	}
	return v, nil
}

// byTarget orders mounts so that each follows those that it covers.
func byTarget(a, b mount) int { return cmp.Compare(a.target, b.target) }
