package command

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/core/task/workspace"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/sandbox/rootfs"
)

// The /tmp of a sandbox or an image vanishes with its command. Programs keep their temporary files in $TMPDIR,
// which is elsewhere, so a file that remains in /tmp was put there by name, and may be a result.

// temporaryNames match the entries of /tmp that belong to programs which ignore $TMPDIR, or that say what they are.
var temporaryNames = []string{
	".*", "tmp*", "*.tmp", "*.lock", "*.pid", "*.so", "hsperfdata_*", "ray", "spark-*", "blockmgr-*", "ompi.*", "prte.*",
}

// maxScratchEntries bounds the entries that a search of one directory examines.
const maxScratchEntries = 2 * maxLeftovers

// leftInScratch returns the first files that a command with a sandbox has left in /tmp, /var/tmp and its image's
// home. Complete reports that there are no others.
func (t *task) leftInScratch(e *shellcmd.Command, limit int) (left []leftover, complete bool) {
	root, err := os.OpenRoot(t.ownDir()) // the command may have replaced its entries with links
	if err != nil {
		return nil, true
	}
	defer root.Close()

	complete = true
	for _, dir := range append(t.homeWrites(), sandbox.ScratchDirs(t.Image != nil)...) {
		visited := 0
		_ = fs.WalkDir(root.FS(), dir.Name, func(name string, entry fs.DirEntry, err error) error { // it returns no error
			if err != nil || name == dir.Name {
				return nil
			}
			visited++
			if visited > maxScratchEntries || len(left) == limit {
				complete = false
				return fs.SkipAll
			}

			seen := dir.Path + strings.TrimPrefix(name, dir.Name)
			skipped := t.isScaffold(seen) || t.isTemporary(e, dir.Path, seen)
			if skipped && entry.IsDir() {
				return fs.SkipDir
			}
			if !skipped && hasData(entry) {
				left = append(left, leftover{filepath.Join(root.Name(), name), seen})
			}
			return nil
		})
	}
	return left, complete
}

// hasData rules out mount points, sockets and the like.
func hasData(entry fs.DirEntry) bool {
	info, err := entry.Info()
	return err == nil && info.Mode().IsRegular() && info.Size() > 0
}

// isScaffold reports whether handleStrays covers a directory.
func (t *task) isScaffold(dir string) bool {
	return slices.ContainsFunc(t.placement.Scaffolds, func(s rootfs.Scaffold) bool { return s.Path == dir })
}

// isTemporary reports whether a path below the directory top is no result. One that the command names may be.
func (t *task) isTemporary(e *shellcmd.Command, top, name string) bool {
	if rest, inHome := strings.CutPrefix(name, shellcmd.HomePrefix); inHome {
		return workspace.IsCache(rest)
	}
	if strings.Contains(e.Command, name) {
		return false
	}
	if chosen, _ := shellcmd.LookupEnv(t.Env, "TMPDIR"); path.Clean(chosen) == path.Dir(name) {
		return true
	}
	return path.Dir(name) == top && slices.ContainsFunc(temporaryNames, func(pattern string) bool {
		matches, _ := path.Match(pattern, path.Base(name)) // the patterns are valid
		return matches
	})
}
