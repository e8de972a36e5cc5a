//go:build linux && (amd64 || arm64)

package rootfs

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/feature/sandbox/overlay"
	"github.com/meshnode/meshnode/internal/feature/sandbox/pathset"
)

// An image chooses its links, and so where a mount lands. All mount points are therefore resolved and added
// in a draft, in which no link can lead to the machine's files. Mounting then follows no link.
//
// The directories above those mounts are thus in lower layers, which an overlay with userxattr cannot rename. A
// command therefore cannot move a mount to a path that the supervisor trusts.

// move records that the mount for the path from is at the path to, because the image has links.
type move struct{ from, to string }

// Mounts returns what a root adds to the mounts of a policy.
func (r *Root) Mounts(confined bool) (mounts []Mount) {
	for path, source := range r.Files {
		mounts = append(mounts, Mount{Source: source, Target: path, Flags: unix.MOUNT_ATTR_RDONLY})
	}
	if confined {
		return mounts
	}
	shared := slices.DeleteFunc(slices.Concat(overlay.KernelDirs, r.Shared), func(path string) bool { return path == "/" })
	for _, path := range shared {
		isInner := slices.ContainsFunc(shared, func(outer string) bool { return outer != path && pathset.Within(path, outer) })
		source, err := filepath.EvalSymlinks(path)
		if isShown := isInner && source != path; err == nil && !isShown { // through a link in the outer one
			mounts = append(mounts, Mount{Source: source, Target: path})
		}
	}
	return mounts
}

// NewView returns a view at dir that shows the image and the given mounts, each of which must follow those that
// it covers. Writes go to new entries of the directory scratch.
func (r *Root) NewView(dir, scratch string, layer *overlay.Layer, mounts []Mount, network bool) (_ *View, err error) {
	draft := overlay.NewDraft(r.Image)
	if err := draft.AddSettings(r.Home, network); err != nil {
		return nil, fmt.Errorf("completing /etc and /tmp: %w", err)
	}
	if err := draft.AddLibraries(r.Libraries); err != nil {
		return nil, fmt.Errorf("completing the linker's cache: %w", err)
	}
	for path, target := range StandardLinks {
		draft.MakeLink(path, target)
	}
	v := &View{Dir: dir}
	var landed []Mount
	for _, m := range mounts {
		target, err := v.land(draft, m)
		if err != nil {
			return nil, fmt.Errorf("mounting %s: %w", m.Target, err)
		}
		m.Target = target
		if target != "" {
			landed = append(landed, m)
		}
	}
	for _, path := range r.Dirs {
		_ = draft.MakeDir(path) // the command reports that it is missing
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if err := layer.Mount(draft, dir, scratch); err != nil {
		return nil, err
	}
	v.root, err = openExactly(unix.AT_FDCWD, dir)
	for i := 0; i < len(landed) && err == nil; i++ {
		err = v.Add(landed[i])
	}
	if err != nil {
		v.Close()
		return nil, err
	}
	return v, nil
}

// land prepares the mount point of m, and returns its path. That is "" if the mount is left out.
func (v *View) land(draft *overlay.Draft, m Mount) (string, error) {
	if v.hasMountFor(m.Target) {
		return v.PathOf(m.Target), nil
	}
	source, err := os.Lstat(m.Source)
	if err != nil {
		return "", nil // it grants nothing
	}
	target, err := draft.Resolve(m.Target)
	isLink := source.Mode()&fs.ModeSymlink != 0
	// The image's programs must not be replaced with the node's, but a write to the node must not vanish either.
	isSystem := pathset.Within(target, "/usr") || pathset.WithinAny(target, vitalDirs)
	mustShow := m.Flags&unix.MOUNT_ATTR_RDONLY == 0 && !isSystem
	yields := isLink || source.IsDir() && !mustShow
	if yields && (err != nil || !isVacant(draft, target)) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	overlaps := func(other move) bool { return pathset.Within(target, other.to) || pathset.Within(other.to, target) }
	if at := slices.IndexFunc(v.moves, overlaps); at >= 0 {
		return "", fmt.Errorf("%w: that path leads to the node's %s", overlay.ErrConflict, v.moves[at].from)
	}
	if isLink {
		return target, nil
	}
	v.moves = append(v.moves, move{m.Target, target})
	draft.MakeMountPoint(target, source.IsDir())
	return target, nil
}

// isVacant reports whether the image has no files of its own at a resolved path.
func isVacant(draft *overlay.Draft, path string) bool {
	return slices.Contains(overlay.KernelDirs, path) || draft.IsVacant(path)
}

// PathOf returns the path without links at which the view shows a path of the machine. A nil view has no moves.
func (v *View) PathOf(path string) string {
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

// hasMountFor reports whether the view of an image shows a path of the machine.
func (v *View) hasMountFor(path string) bool {
	return slices.ContainsFunc(v.moves, func(m move) bool { return pathset.Within(path, m.from) })
}

// PathsOf applies PathOf to each path that the view shows. Where a mount is left out, an image's links could put
// another one, which must not inherit the rights of that path.
func (v *View) PathsOf(paths []string) (shown []string) {
	if v == nil || len(v.moves) == 0 { // there is no image
		return paths
	}
	for _, path := range paths {
		if v.hasMountFor(path) {
			shown = append(shown, v.PathOf(path))
		}
	}
	return shown
}

// ByTarget orders mounts so that each follows those that it covers.
func ByTarget(a, b Mount) int { return cmp.Compare(a.Target, b.Target) }
