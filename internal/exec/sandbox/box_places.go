//go:build linux && (amd64 || arm64)

package sandbox

import (
	"path/filepath"
	"slices"

	"github.com/meshnode/meshnode/internal/exec/sandbox/overlay"
	"github.com/meshnode/meshnode/internal/exec/sandbox/pathset"
)

// buildView gives a box its root directory, with as many places as are possible. It returns the local files of
// those that the command may write.
func (h *Helper) buildView(b *Box) (writable []string, err error) {
	p := b.policy
	if b.view, err = h.newView(b); err != nil {
		return nil, err
	}
	own := []string{b.view.pathOf(b.parent)}
	for _, path := range b.layout.temporaryMounts() {
		if path == "/" || !pathset.WithinAny(path, slices.Concat(p.Read, p.Write)) {
			own = append(own, path)
		}
	}
	if len(b.layout.Places) > 0 {
		if writable, err = h.addPlaces(b, &own); err != nil {
			return nil, err
		}
	}
	for _, path := range own {
		id, err := mountAt(filepath.Join(b.view.dir, path))
		if err != nil {
			return nil, err
		}
		b.ownMounts = append(b.ownMounts, id)
	}
	return writable, nil
}

// temporaryMounts returns the writable mounts of a view whose contents are never returned.
func (l *Layout) temporaryMounts() []string {
	if l.Root != nil {
		return []string{shmPath, "/"}
	}
	return append([]string{shmPath}, scratchPaths...)
}

// addPlaces mounts the places of a box, and adds the writable ones to own. If that fails, the box gets a new view
// without them.
func (h *Helper) addPlaces(b *Box, own *[]string) (writable []string, err error) {
	p, l := b.policy, &b.layout
	l.Needed = append(slices.Clip(l.Needed), b.parent)
	for _, socket := range p.Sockets {
		l.Needed = append(l.Needed, filepath.Dir(socket))
	}
	g := &grafter{
		layout: l, root: b.view.dir, confined: true, ownHome: b.view.pathOf(b.home),
		own: slices.Clone(*own), shared: b.view.pathsOf(p.Write), offered: slices.Concat(p.Read, p.Write),
	}
	if l.Root != nil {
		g.shared = append(g.shared, b.view.pathsOf(l.Root.Shared)...)
	}
	if b.placement, err = g.graft(); err != nil {
		b.placement = l.refuseAll(err.Error())
		b.view.close()
		b.view = nil
		if err := overlay.RemoveWrites(b.parent); err != nil {
			return nil, err
		}
		b.view, err = h.newView(b)
		return nil, err
	}
	*own = g.own
	for _, place := range l.Places {
		if source, made := g.sources[place.Path]; made && !place.ReadOnly {
			writable = append(writable, source)
		}
	}
	return writable, nil
}

// Placement returns what became of the layout that the box was opened with.
func (b *Box) Placement() Placement { return b.placement }
