package treefs

import (
	"cmp"
	"path"
	"slices"

	"github.com/meshnode/meshnode/api"
)

// openPath is a path at which files are open. It has several when other nodes replace the file
// while handles stay open. Locks belong to the path, so they hold across those versions.
type openPath struct {
	// Guarded by FS.mu.
	path     string // in the tree; follows local renames
	detached bool   // removed or replaced locally, and no longer in FS.open
	files    []*file
	current  *file // the file that a new handle shares; nil if all are outdated

	locks pathLocks
	lease pathLease
}

// reconcile compares the current file with the tree's entry, which is zero if the path is missing.
// Unsaved changes stay visible locally until they are saved. The caller holds FS.mu.
func (p *openPath) reconcile(info api.FileInfo) {
	f := p.current
	if f == nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.written != f.saved:
	case info.Kind == api.KindFile && info.CID == f.info.CID:
		f.info = info
	default:
		p.current = nil
	}
}

// retire keeps new handles from sharing a file. The caller holds FS.mu.
func (p *openPath) retire(f *file) {
	if p.current == f {
		p.current = nil
	}
	f.t.attrs.invalidate(p.path)
}

// abandon discards a file's unsaved changes. Its handles can still read and write it. The caller
// holds FS.mu.
func (p *openPath) abandon(f *file) {
	p.retire(f)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.gone = true
}

// locate returns the path in the tree, and whether it still names these files.
func (t *FS) locate(p *openPath) (full string, attached bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return p.path, !p.detached
}

// currentAt returns the current open file at a path, or nil.
func (t *FS) currentAt(full string) *file {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.open[full]; p != nil {
		return p.current
	}
	return nil
}

// pending returns the attributes of a path if its current file has unsaved changes.
func (t *FS) pending(full string) (api.FileInfo, bool) {
	if f := t.currentAt(full); f != nil {
		return f.pending()
	}
	return api.FileInfo{}, false
}

// pendingIn returns the attributes of the files in a directory that have unsaved changes.
func (t *FS) pendingIn(directory string) []api.FileInfo {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []api.FileInfo
	for name, p := range t.open {
		if p.current != nil && path.Dir(name) == directory {
			if info, ok := p.current.pending(); ok {
				out = append(out, info)
			}
		}
	}
	return out
}

// filesBelow returns the open files at or below any of the paths, in locking order.
func (t *FS) filesBelow(paths ...string) []*file {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []*file
	for name, p := range t.open {
		if slices.ContainsFunc(paths, func(at string) bool { return Within(at, name) }) {
			out = append(out, p.files...)
		}
	}
	slices.SortFunc(out, func(a, b *file) int { return cmp.Compare(a.number, b.number) })
	return out
}

// detachBelow disconnects the open files at or below a path from the tree, and returns their
// paths. The caller holds t.mu.
func (t *FS) detachBelow(at string) []*openPath {
	var out []*openPath
	for name, p := range t.open {
		if Within(at, name) {
			delete(t.open, name)
			p.detached = true
			for _, f := range p.files {
				p.abandon(f)
			}
			out = append(out, p)
		}
	}
	return out
}

// moveBelow renames the open paths at or below src, and returns them. The caller holds t.mu.
func (t *FS) moveBelow(src, dst string) []*openPath {
	var out []*openPath
	for name, p := range t.open {
		if Within(src, name) {
			delete(t.open, name)
			out = append(out, p)
		}
	}
	for _, p := range out {
		p.path = dst + p.path[len(src):]
		t.open[p.path] = p
		for _, f := range p.files {
			f.mu.Lock()
			f.info.Path = p.path
			f.mu.Unlock()
		}
	}
	return out
}
