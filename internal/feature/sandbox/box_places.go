//go:build linux && (amd64 || arm64)

package sandbox

import (
	"path/filepath"
	"slices"

	"github.com/meshnode/meshnode/internal/feature/sandbox/overlay"
	"github.com/meshnode/meshnode/internal/feature/sandbox/pathset"
	"github.com/meshnode/meshnode/internal/feature/sandbox/rootfs"
)

// buildView gives a box its root directory, with as many places as are possible. It returns the local files of
// those that the command may write.
func (h *Helper) buildView(b *Box) (writable []string, err error) {
	p := b.policy
	if b.view, err = h.newView(b); err != nil {
		return nil, err
	}
	own := []string{b.view.PathOf(b.parent)}
	for _, path := range b.layout.TemporaryMounts() {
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
		id, err := rootfs.MountAt(filepath.Join(b.view.Dir, path))
		if err != nil {
			return nil, err
		}
		b.ownMounts = append(b.ownMounts, id)
	}
	return writable, nil
}

// addPlaces mounts the places of a box, and adds the writable ones to own. If that fails, the box gets a new view
// without them.
func (h *Helper) addPlaces(b *Box, own *[]string) (writable []string, err error) {
	p, l := b.policy, &b.layout
	l.Needed = append(slices.Clip(l.Needed), b.parent)
	for _, socket := range p.Sockets {
		l.Needed = append(l.Needed, filepath.Dir(socket))
	}
	g := &rootfs.Grafter{
		Layout: l, Root: b.view.Dir, Confined: true, OwnHome: b.view.PathOf(b.home),
		Own: slices.Clone(*own), Shared: b.view.PathsOf(p.Write), Offered: slices.Concat(p.Read, p.Write),
	}
	if l.Root != nil {
		g.Shared = append(g.Shared, b.view.PathsOf(l.Root.Shared)...)
	}
	if b.placement, err = g.Graft(); err != nil {
		b.placement = l.RefuseAll(err.Error())
		b.view.Close()
		b.view = nil
		if err := overlay.RemoveWrites(b.parent); err != nil {
			return nil, err
		}
		b.view, err = h.newView(b)
		return nil, err
	}
	*own = g.Own
	for _, place := range l.Places {
		if source, made := g.Sources[place.Path]; made && !place.ReadOnly {
			writable = append(writable, source)
		}
	}
	return writable, nil
}

// Placement returns what became of the layout that the box was opened with.
func (b *Box) Placement() rootfs.Placement { return b.placement }
