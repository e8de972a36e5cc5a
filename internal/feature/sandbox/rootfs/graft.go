//go:build linux && (amd64 || arm64)

package rootfs

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/feature/sandbox/pathset"
)

var (
	// vitalDirs hold what programs need to start. No place covers any part of them, except below ShmPath.
	vitalDirs = []string{
		"/bin", "/sbin", "/lib", "/lib32", "/lib64", "/usr/bin", "/usr/sbin", "/usr/lib", "/usr/lib64", "/usr/libexec",
		"/etc", "/proc", "/sys", "/dev", "/nix/store",
	}
	// commonDirs may hold places, but no place covers all of one.
	commonDirs = []string{"/usr/local", "/usr/share", "/opt", "/run", "/tmp", "/var/tmp", ShmPath}
)

// refusal is the reason why one place is left out. After any other error, the whole tree is unusable.
type refusal string

func (r refusal) Error() string { return string(r) }

func refusef(format string, args ...any) error { return refusal(fmt.Sprintf(format, args...)) }

// rootRefusal is a refusal that the files and links of the root directory cause.
type rootRefusal struct{ error }

func (r rootRefusal) Unwrap() error { return r.error }

// Grafter adds places to a tree of mounts that will be the root directory of one command.
//
// It creates files only in the command's own directories and in the layout's staging directory. It mounts only
// the command's own files and what the tree already shows, so the command gains no access. Paths are those of the
// tree unless they are called local.
type Grafter struct {
	Layout *Layout
	Root   string // the local path of the tree
	// Confined means that the tree is a sandbox's, in which only Own and Shared are writable.
	Confined bool
	Own      []string // the mounts in which mount points may be created
	Shared   []string // what the sandbox lets all tasks write
	Offered  []string // see Place.Own
	OwnHome  string   // the home directory that the sandbox has made; Layout.Home is the job's choice

	Sources   map[string]string // the local file of each place that was made, by its path
	staged    int               // entries of the staging directory
	readOnly  []string          // the shadows to seal
	scaffolds []Scaffold
	result    Placement

	treeTargets []string // where trees were attached; nothing may be created in those
}

// Graft makes all places that it can.
func (g *Grafter) Graft() (Placement, error) {
	if err := os.MkdirAll(g.Layout.Staging, 0o700); err != nil {
		return Placement{}, err
	}
	g.Sources = map[string]string{}
	places := inOrder(g.Layout.Places)
	for _, p := range places {
		err := g.place(p)
		if reason, refused := errors.AsType[refusal](err); refused {
			_, byRoot := errors.AsType[rootRefusal](err)
			g.result.Refused = append(g.result.Refused, Refusal{Path: p.Path, Reason: string(reason), ByRoot: byRoot})
		} else if err != nil {
			return Placement{}, fmt.Errorf("mounting %s: %w", p.Path, err)
		}
	}
	for _, p := range places {
		if g.isCovered(p) {
			return Placement{}, fmt.Errorf("another of the job's paths leads to %s on the node", p.Path)
		}
		g.confirm(p.Path)
	}
	g.result.Entered = g.Layout.canEnter(&g.result)
	return g.result, g.finishScaffolds()
}

// inOrder returns places with parents first, and with an alias and all below it after the place that it leads to.
func inOrder(places []Place) []Place {
	var direct, aliased []Place
	for _, p := range slices.SortedStableFunc(slices.Values(places), func(a, b Place) int { return cmp.Compare(a.Path, b.Path) }) {
		isAbove := func(alias Place) bool { return alias.Path != p.Path && pathset.Within(p.Path, alias.Path) }
		if p.AliasOf != "" || slices.ContainsFunc(aliased, isAbove) {
			aliased = append(aliased, p)
		} else {
			direct = append(direct, p)
		}
	}
	return append(direct, aliased...)
}

func (g *Grafter) local(path string) string { return filepath.Join(g.Root, path) }

// place makes one place.
func (g *Grafter) place(p Place) error {
	existing, target, err := g.resolve(p.Path)
	if err != nil {
		return err
	}
	if pathset.WithinAny(target, g.treeTargets) || p.Tree == 0 && g.Layout.inTree(p.Path) {
		return rootRefusal{refusal("the job has a mount there")}
	}
	exists := existing == target
	if exists && p.Own.IsAt(g.local(target)) {
		return nil
	}
	if exists && p.Source != "" && isSameFile(p.Source, g.local(target)) { // the place of a parent shows it
		g.Sources[p.Path] = p.Source
		return nil
	}
	if err := g.mayCover(p, target); err != nil {
		return err
	}
	if p.Tree > 0 {
		return g.placeTree(p, existing, target)
	}
	if _, isMade := g.Sources[p.AliasOf]; isMade && !exists {
		if err = g.makeEntry(existing, target, func(local string) error { return os.Symlink(p.AliasOf, local) }); err == nil {
			g.Sources[p.Path] = p.Source
		}
		return err
	}
	return g.mount(p, existing, target)
}

// mount mounts a place at target, of which the part existing is there already.
func (g *Grafter) mount(p Place, existing, target string) (err error) {
	exists := existing == target
	if p.Source == "" {
		if p.Source, err = g.stage(); err != nil {
			return err
		}
	}
	tree, isDir, err := g.tree(p)
	if err != nil {
		return err
	}
	defer unix.Close(tree)
	if !exists {
		err = g.makeEntry(existing, target, func(local string) error { return createEmpty(local, isDir) })
	} else if info, failed := os.Lstat(g.local(target)); failed != nil || info.IsDir() != isDir {
		err = rootRefusal{refusef("the %s has another kind of file there", g.Layout.provider())}
	}
	if err != nil {
		return err
	}
	if exists && p.Own != nil {
		g.result.Covered = append(g.result.Covered, p.Path)
	}
	g.Sources[p.Path] = p.Source
	if !p.ReadOnly {
		g.Own = append(g.Own, target)
	}
	return attach(tree, g.local(target))
}

// confirm records a place as made. Through a link of the node, a later place may have covered it.
func (g *Grafter) confirm(path string) {
	source, made := g.Sources[path]
	if !made || slices.Contains(g.result.Placed, path) {
		return
	}
	if _, target, err := g.resolve(path); err == nil && isSameFile(source, g.local(target)) {
		g.result.Placed = append(g.result.Placed, path)
	} else {
		const reason = "another of the job's paths leads to the same place on the node"
		g.result.Refused = append(g.result.Refused, Refusal{Path: path, Reason: reason, ByRoot: true})
	}
}

// resolve follows the links in a path as the command would. It returns the result, and the longest part of that
// which exists.
func (g *Grafter) resolve(path string) (existing, target string, err error) {
	existing, target, err = pathset.ResolveIn(g.Root, path)
	if failed, ok := errors.AsType[*os.PathError](err); ok {
		err = rootRefusal{refusef("the node cannot look up %s (%v)", failed.Path, failed.Err)}
	}
	return existing, target, err
}

// mayCover refuses a place that would hide what the command needs.
func (g *Grafter) mayCover(p Place, target string) error {
	whole := append(slices.Clip(commonDirs), g.Layout.Home)
	inOwnHome := g.OwnHome != "" && pathset.Within(target, g.OwnHome)
	if !inOwnHome && !pathset.Within(target, ShmPath) {
		if dir, found := g.find(vitalDirs, func(dir string) bool { return pathset.Within(target, dir) }); found {
			return rootRefusal{refusef("it is part of the %s's %s", g.Layout.provider(), dir)}
		}
	}
	hides := func(dir string) bool { return pathset.Within(dir, target) }
	if dir, found := g.find(slices.Concat(vitalDirs, whole), hides); found {
		return rootRefusal{refusef("it would hide the %s's %s", g.Layout.provider(), dir)}
	}
	overlaps := func(dir string) bool { return hides(dir) || pathset.Within(target, dir) && !inOwnHome }
	if _, found := g.find(g.Layout.Needed, overlaps); found {
		return refusal("it would hide the node's own directory")
	}
	if g.hasMadeBelow(target) {
		return rootRefusal{refusal("another of the job's paths leads into it on the node")}
	}
	if p.Own == nil {
		return nil
	}
	if dir, found := g.find(g.Offered, func(dir string) bool { return dir != target && hides(dir) }); found {
		return refusef("it would hide the node's %s", dir)
	}
	return nil
}

// hasMadeBelow reports whether a mount or a scaffold is below dir. Those are recorded by their paths, which the
// links of a place that covered them could lead anywhere.
func (g *Grafter) hasMadeBelow(dir string) bool {
	made := slices.Concat(g.Own, g.treeTargets)
	for _, s := range g.scaffolds {
		made = append(made, s.Path)
	}
	return slices.ContainsFunc(made, func(path string) bool { return path != dir && pathset.Within(path, dir) })
}

// find returns the first of some paths that exists and matches, before or after its links are followed.
func (g *Grafter) find(paths []string, match func(string) bool) (string, bool) {
	for _, path := range paths {
		if !filepath.IsAbs(path) {
			continue
		}
		existing, target, err := g.resolve(path)
		exists := err == nil && existing == target
		if exists && (match(target) || match(filepath.Clean(path))) {
			return path, true
		}
	}
	return "", false
}

// stage returns the local path of a new directory.
func (g *Grafter) stage() (string, error) {
	g.staged++
	dir := filepath.Join(g.Layout.Staging, strconv.Itoa(g.staged))
	if g.Layout.Root != nil { // an image may have further users; Staging keeps out the machine's
		return dir, os.Mkdir(dir, 0o755)
	}
	return dir, os.Mkdir(dir, 0o700)
}

// tree returns a detached mount of a place's source.
func (g *Grafter) tree(p Place) (tree int, isDir bool, err error) {
	source, kind, err := OpenGranted(p.Source)
	if err != nil {
		return -1, false, err
	}
	if source >= 0 {
		defer unix.Close(source)
	}
	if kind != unix.S_IFDIR && kind != unix.S_IFREG {
		return -1, false, refusal("the job has no file or directory for it")
	}
	if tree, err = cloneTree(source, ""); err != nil {
		return -1, false, err
	}
	attributes := unix.MountAttr{Propagation: unix.MS_PRIVATE}
	if g.Confined {
		attributes.Attr_set |= unix.MOUNT_ATTR_NOSUID
	}
	if p.ReadOnly {
		attributes.Attr_set |= unix.MOUNT_ATTR_RDONLY
	}
	if err := unix.MountSetattr(tree, "", unix.AT_RECURSIVE|unix.AT_EMPTY_PATH, &attributes); err != nil {
		_ = unix.Close(tree)
		return -1, false, os.NewSyscallError("mount_setattr", err)
	}
	return tree, kind == unix.S_IFDIR, nil
}

// cloneTree returns detached copies of the mounts at and below an entry of dir, or dir itself if name is "".
func cloneTree(dir int, name string) (int, error) {
	const flags = unix.OPEN_TREE_CLONE | unix.OPEN_TREE_CLOEXEC | unix.AT_RECURSIVE | unix.AT_EMPTY_PATH |
		unix.AT_SYMLINK_NOFOLLOW | unix.AT_NO_AUTOMOUNT
	tree, err := unix.OpenTree(dir, name, flags)
	return tree, os.NewSyscallError("open_tree", err)
}

// attach mounts a detached tree at a local path without links.
func attach(tree int, local string) error {
	point, err := openExactly(unix.AT_FDCWD, local)
	if err != nil {
		return err
	}
	defer unix.Close(point)
	return os.NewSyscallError("move_mount", unix.MoveMount(tree, "", point, "", unix.MOVE_MOUNT_F_EMPTY_PATH|unix.MOVE_MOUNT_T_EMPTY_PATH))
}

// Bind mounts an entry of dir, and the mounts below it, at a local path without links.
func Bind(dir int, name, local string) error {
	tree, err := cloneTree(dir, name)
	if err != nil {
		return err
	}
	defer unix.Close(tree)
	return attach(tree, local)
}

func isSameFile(a, b string) bool {
	first, err := os.Lstat(a)
	if err != nil {
		return false
	}
	second, err := os.Lstat(b)
	return err == nil && os.SameFile(first, second)
}
