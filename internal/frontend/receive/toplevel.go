package receive

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/meshnode/meshnode/internal/core/data/credfile"
)

// The .git and the .env files of Receiver.Dir itself are protected more than those of its subdirectories. If they
// are links, so are their targets.

func isProtectedName(base string) bool { return base == gitName || credfile.IsDotenv(base) }

// linkTargets returns the target of each link in a directory that has a protected name.
func linkTargets(dir string) map[string]string {
	targets := map[string]string{}
	entries, _ := os.ReadDir(dir) // it need not exist yet
	for _, e := range entries {
		if e.Type() != fs.ModeSymlink || !isProtectedName(e.Name()) {
			continue
		}
		link := filepath.Join(dir, e.Name())
		if target, err := physical(link); err == nil {
			targets[link] = target
		}
	}
	return targets
}

// isTarget reports whether a path is among g.targets, and jobs may not change it through its link.
func (g *guard) isTarget(name string) bool {
	for link, target := range g.targets {
		if !g.open[link] && isSameEntry(name, target) {
			return true
		}
	}
	return false
}

// isInSubdir reports whether a protected entry is below g.dir, and is not the .git or a .env of g.dir itself.
func (g *guard) isInSubdir(entry string) bool {
	top, topErr := physical(g.dir)
	parent, parentErr := physical(filepath.Dir(entry))
	switch {
	case topErr != nil, parentErr != nil, g.isTarget(entry):
		return false
	case parent == top:
		return !isProtectedName(filepath.Base(g.respell(entry)))
	}
	return slices.Contains(lineage(parent), top)
}
