//go:build linux && (amd64 || arm64)

package sandbox

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/meshnode/meshnode/internal/feature/sandbox/rootfs"
)

// site is a command's view of files: the directories beside its working directory, its root directory and its
// Landlock rules. It is the only part of a Box that can serve a second command; see reuse.go.
type site struct {
	policy    *Policy
	placement rootfs.Placement
	// The command's directories are in parent. With namespaces, scratch and shm appear as rootfs.ScratchPaths and
	// rootfs.ShmPath.
	parent, home, tmp, scratch, shm string

	view      *rootfs.View // nil without namespaces
	ownMounts []uint64     // the IDs of the view's mounts that hold only the command's files
	rules     *ruleset     // nil without Landlock

	// These are nil unless the site may be reused.
	sources []sourceID // the files that the view and the rules refer to
	initial snapshot   // the site's directories, as the command finds them
}

// newSite returns the site of a command that runs in dir. It creates nothing.
func newSite(p *Policy, dir string) *site {
	parent := filepath.Dir(dir)
	return &site{
		policy: p, parent: parent, home: HomeDir(dir),
		tmp: filepath.Join(parent, tempName), scratch: filepath.Join(parent, scratchName), shm: filepath.Join(parent, shmName),
	}
}

// build creates the site of a box.
func (h *Helper) build(b *Box) (err error) {
	p := b.policy
	for _, dir := range b.own()[1:] {
		if err := os.Mkdir(dir, 0o700); err != nil {
			return err
		}
	}
	if err := h.update(p, filepath.Join(filepath.Dir(b.parent), "mounts"), b.home); err != nil {
		return err
	}
	if b.mayShareSite() {
		b.sources = h.identifySources(b) // first, so that a file that is replaced meanwhile counts as changed
	}

	var readable, listable, placed []string
	if p.Layers.Namespaces {
		if placed, err = h.buildView(b); err != nil {
			return fmt.Errorf("building the root directory: %w", err)
		}
		readable = []string{b.view.Dir}
		if p.Image { // the mounts that must stay as they are in it are read-only
			placed = append(placed, b.view.Dir)
		}
	} else {
		b.placement = b.layout.RefuseAll("the node's sandbox has no namespaces (meshnode doctor there says how to allow them)")
		readable, listable = h.readableParts(p)
	}
	if err := b.layout.MissingTree(b.placement); err != nil {
		return err
	}
	if p.HasUsers() {
		if err := b.admitUsers(); err != nil {
			return err
		}
	}
	if p.Layers.Landlock > 0 {
		writable := slices.Concat(p.Write, b.own(), placed)
		if b.rules, err = newRuleset(p, readable, listable, writable, h.terminalPaths()); err != nil {
			return err
		}
	}

	if b.mayShareSite() {
		b.initial = takeSnapshot(b.parent, b.workDir)
	}
	return nil
}

// readableParts returns what a command without namespaces may read, and the further directories that it may list.
func (h *Helper) readableParts(p *Policy) (readable, listable []string) {
	for _, root := range p.Read {
		parts := h.partsOf(p, root)
		readable = append(readable, parts...)
		if !slices.Contains(parts, root) {
			listable = append(listable, root) // Python, for one, finds modules by listing directories
		}
	}
	return readable, listable
}

// demolish releases a site, and removes everything beside workDir.
func (h *Helper) demolish(s *site, workDir string) {
	s.rules.close()
	s.view.Close()
	h.freer.removeSiblings(workDir)
}
