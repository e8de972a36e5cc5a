//go:build linux && (amd64 || arm64)

package rootfs

import (
	"os"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// placeTree attaches a tree at target, of which the part existing exists.
func (g *Grafter) placeTree(p Place, existing, target string) error {
	if existing != target {
		needsShadow := !g.inMountOf(existing, g.Own)
		if err := g.makeEntry(existing, target, func(local string) error { return createEmpty(local, true) }); err != nil {
			return err
		}
		// Workers and streams have no report to name what is lost with a shadow, so it must be read-only.
		isTemporary := existing == ShmPath || slices.Contains(ScratchPaths, existing)
		if needsShadow && !isTemporary {
			g.readOnly = append(g.readOnly, existing)
		}
	} else if info, err := os.Lstat(g.local(target)); err != nil || !info.IsDir() {
		return rootRefusal{refusef("the %s has another kind of file there", g.Layout.provider())}
	}
	g.Sources[p.Path] = g.local(target)
	g.treeTargets = append(g.treeTargets, target)
	if !p.ReadOnly {
		g.Own = append(g.Own, target)
	}
	return attach(int(g.Layout.trees[p.Tree-1].Fd()), g.local(target))
}

// isCovered reports whether a place is a tree that a later place has covered.
func (g *Grafter) isCovered(p Place) bool {
	source, made := g.Sources[p.Path]
	if p.Tree == 0 || !made {
		return false
	}
	var want, got unix.Stat_t
	if unix.Fstat(int(g.Layout.trees[p.Tree-1].Fd()), &want) != nil || unix.Lstat(source, &got) != nil {
		return true
	}
	return want.Dev != got.Dev || want.Ino != got.Ino
}

// InheritTrees finds the layout's trees among the descriptors of a stage, from first on.
func (l *Layout) InheritTrees(first int) {
	for _, p := range l.Places {
		if p.Tree > 0 {
			fd := first + len(l.trees)
			syscall.CloseOnExec(fd)
			l.trees = append(l.trees, os.NewFile(uintptr(fd), p.Path))
		}
	}
}
