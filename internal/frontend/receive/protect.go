package receive

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/core/data/credfile"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/project"
)

// A job never changes a repository, a .env or an environment that was here before the Receiver, unless the user
// has handed that entry to the job. A new .git in a used directory of a repository counts as a change, because Git
// would obey it there. The user's own job without the same paths is handed all subdirectories of Receiver.Dir.
//
// Only the local disk and the user's own choices decide. Another member's job may claim any inputs, and a worker
// may put anything in a report, so neither can lift the protection. Every change passes guard.check.

const gitName = ".git"

// protection is the kind of a protected entry.
type protection int

const (
	unprotected protection = iota
	repository
	dotenv
	environment
)

// protectedEntry is an entry that a change would touch. The zero value lets the change pass.
type protectedEntry struct {
	path string
	kind protection
}

// change is a returned entry or a removal, as the guard sees it.
type change struct {
	file shellcmd.File
	to   string
	// isHandedOver reports whether the user has handed a protected entry to the job. It gets the path from the
	// changed entry to the protected one. It is nil if the job is not the user's own.
	isHandedOver func(relative string, kind protection) bool
	// ownsSubdirs reports whether the job may change all that is in subdirectories. It may be nil.
	ownsSubdirs func() bool
	// isStale reports whether a local edit keeps this change out of an entry that was handed over. It may be nil.
	isStale func() bool
}

// guard remembers what the disk had before a Receiver first changed each path. Its keys are absolute paths.
type guard struct {
	dir     string            // Receiver.Dir
	names   *filetree.Names   // tells which names the disk takes for one
	workDir string            // has no links
	targets map[string]string // where the .git and the .env files of dir lead, if they are links

	open    map[string]bool       // the paths that jobs may change
	wasUsed map[string]bool       // those of them that were directories with entries
	wasNew  map[string]bool       // those of them that did not exist
	handed  map[string]protection // those of them that were handed over
}

func newGuard(dir string, names *filetree.Names) *guard {
	workDir, _ := physical(".") // without one, relative paths cannot be written either
	g := &guard{
		dir: dir, names: names, workDir: workDir,
		open: map[string]bool{}, wasUsed: map[string]bool{}, wasNew: map[string]bool{},
		handed: map[string]protection{},
	}
	g.targets = linkTargets(g.absolute(dir))
	return g
}

// check returns the outermost protected entry that a change would touch. Call it before the change.
func (g *guard) check(c change) protectedEntry {
	for _, route := range g.routes(c) {
		for _, name := range lineage(route) {
			if kind := g.protects(name, c); kind != unprotected {
				return protectedEntry{name, kind}
			}
		}
	}

	info, err := os.Lstat(c.to)
	isDir := err == nil && info.IsDir()
	if !isDir || c.file.Folder || c.file.Removed {
		return protectedEntry{}
	}
	var found protectedEntry
	_ = filepath.WalkDir(g.absolute(c.to), func(name string, _ fs.DirEntry, _ error) error { // it returns no error
		if kind := g.protects(name, c); kind != unprotected {
			found = protectedEntry{name, kind}
			return fs.SkipAll
		}
		return nil
	})
	return found
}

// routes returns the path of a change as it is named, and the paths to which links lead it.
func (g *guard) routes(c change) []string {
	routes := []string{g.absolute(c.to)}
	dir, base := filepath.Split(c.to)
	if parent, err := physical(dir + "."); err == nil { // otherwise nothing can be written there
		routes = append(routes, filepath.Join(parent, base))
	}

	_, notLink := os.Readlink(c.to)
	followsLink := notLink == nil && !c.file.Removed && c.file.Link == ""
	if followsLink {
		if target, err := physical(c.to); err == nil {
			routes = append(routes, target)
		}
	}
	return slices.Compact(routes)
}

// protects returns the protection of one path, without that of its parents.
func (g *guard) protects(name string, c change) protection {
	if !g.open[name] {
		if kind := g.kindOf(name); kind != unprotected && !g.holdsDir(name) {
			if !g.isAllowed(name, kind, c) {
				return kind
			}
			g.handed[name] = kind
		}
		g.open[name] = true
		g.wasNew[name] = !exists(name)
		g.wasUsed[name] = hasEntries(name)
	}

	if kind := g.handed[name]; kind != unprotected && c.isStale != nil && c.isStale() {
		return kind
	}
	return unprotected
}

// holdsDir reports whether an entry is g.dir or one of its parents, which the user has chosen.
func (g *guard) holdsDir(entry string) bool {
	return slices.ContainsFunc(lineage(g.absolute(g.dir)), func(name string) bool { return isSameEntry(name, entry) })
}

// kindOf classifies a path by what the disk has now.
func (g *guard) kindOf(name string) protection {
	name = g.respell(name)
	isGit := filepath.Base(name) == gitName
	info, err := os.Stat(name)
	isDir := err == nil && info.IsDir()
	if !isDir && g.isTarget(name) {
		return dotenv
	}
	if !exists(name) {
		if dir := filepath.Dir(name); isGit && g.wasUsed[dir] && g.isInRepository(dir) {
			return repository
		}
		return unprotected
	}

	switch {
	case isGit, isDir && isGitDir(name):
		return repository
	case isDir && project.IsEnvironment(name):
		return environment
	case !isDir && credfile.IsDotenv(filepath.Base(name)):
		return dotenv
	}
	return unprotected
}

// respell returns the usual spelling of a protected name, such as .git for .GIT, if the disk takes the two for one.
func (g *guard) respell(name string) string {
	dir, base := filepath.Split(name)
	usual := filetree.FoldKey(base)
	if usual == base || !isProtectedName(usual) {
		return name
	}
	if isOne, err := g.names.AreOne(name, dir+usual); isOne || err != nil {
		return dir + usual
	}
	return name
}

// isInRepository reports whether a directory belongs to a work tree that no job has returned.
func (g *guard) isInRepository(dir string) bool {
	return slices.ContainsFunc(lineage(dir), func(top string) bool {
		git := filepath.Join(top, gitName)
		return exists(git) && !g.wasNew[git]
	})
}

// isAllowed reports whether the user has chosen to let a job change a protected entry. The user must have named
// that very entry, because an earlier job may have returned a link to it.
func (g *guard) isAllowed(entry string, kind protection, c change) bool {
	if c.ownsSubdirs != nil && g.isInSubdir(entry) && c.ownsSubdirs() {
		return true
	}
	if c.isHandedOver == nil {
		return false
	}

	to := g.absolute(c.to)
	for _, name := range append(lineage(to), entry) {
		relative, _ := filepath.Rel(to, name) // both are absolute
		isRelated := strings.HasPrefix(to, name+"/") || filepath.IsLocal(relative)
		if isRelated && isSameEntry(name, entry) {
			return c.isHandedOver(relative, kind)
		}
	}
	return false
}

func (g *guard) absolute(name string) string {
	if filepath.IsAbs(name) {
		return filepath.Clean(name)
	}
	return filepath.Join(g.workDir, name)
}

// lineage returns a clean path and its parents, outermost first.
func lineage(name string) []string {
	names := []string{name}
	for ; name != filepath.Dir(name); name = filepath.Dir(name) {
		names = append(names, filepath.Dir(name))
	}
	slices.Reverse(names)
	return names
}

// isGitDir reports whether Git takes a directory for a repository, such as a bare one or the target of a .git file.
func isGitDir(dir string) bool {
	has := func(name string) bool { return exists(filepath.Join(dir, name)) }
	if !has("HEAD") {
		return false
	}
	return has("commondir") || has("objects") && has("refs")
}

func exists(name string) bool {
	_, err := os.Lstat(name)
	return err == nil
}

func isSameEntry(a, b string) bool {
	first, _ := os.Lstat(a) // SameFile accepts nil
	second, _ := os.Lstat(b)
	return a == b || os.SameFile(first, second)
}

// hasEntries reports whether a path leads to a directory that is not known to be empty.
func hasEntries(name string) bool {
	dir, err := os.Open(name + "/.") // the dot keeps a pipe from being opened
	if err != nil {
		return !filetree.IsAbsent(err)
	}
	defer dir.Close()
	_, err = dir.Readdirnames(1)
	return err != io.EOF // Readdirnames does not wrap it
}
