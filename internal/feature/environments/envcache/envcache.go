// Package envcache manages the Python packages, environments and images that are cached in a node's
// directory. [Trees] makes the first two from file sets, and [Cache.Install] adds images.
//
//	pkgs/DIGEST/package.json     the description of a tree
//	pkgs/DIGEST/site-packages/   its files, which are hard links into a pool
//	pool/                        those files, by content
//	envs/DIGEST/                 an image or a layer, or what a released Python package has unpacked
//	envs/bytecode/               what Python has compiled from trees
//	*.partial/                   an entry that is being made or removed
//
// A user holds a shared flock on the directory of an entry, whose modification time is that of its last use.
// Removal takes an exclusive one, and so does working in a partial directory. All functions are therefore safe to
// call while workers and other commands run, and an unlocked partial directory is garbage.
//
// A node with a sandbox has pkgs and envs for each tenant too. Confined tasks can only read the former. They
// control the latter, so listing and removal follow no symbolic link and wait for no named pipe.
package envcache

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/feature/sandbox/tenant"
)

const (
	// partialSuffix marks a directory that is being unpacked or removed.
	partialSuffix = ".partial"
	// treesName is the directory of the trees, beside tenant.CacheName. It is as short, because the first line of
	// a script and the paths in conda's programs have limited lengths.
	treesName = "pkgs"
	// bytecodeName is the directory in tenant.CacheName that python.BytecodeCache fills.
	bytecodeName = "bytecode"
	// ShortDigest is the length of the digest prefix that listings show, and of the shortest prefix
	// that selects a package.
	ShortDigest = 12
	// maxDescription limits what is read of a package.json, which lists the package's files.
	maxDescription = 64 << 20
	// maxClaimed limits the sizes that Size adds up, because a tenant can write any.
	maxClaimed = 1 << 42
)

var (
	digestPattern = regexp.MustCompile(`^[0-9a-f]{64}$`)
	separators    = regexp.MustCompile(`[-_.]+`)
)

// ErrInUse means that a worker is using a package.
var ErrInUse = errors.New("a worker is using it")

// Package is a cached distribution. The name and version of a damaged one are empty.
type Package struct {
	Name     string    `json:"name"`
	Version  string    `json:"version"`
	Digest   string    `json:"digest"`
	Bytes    int64     `json:"bytes"` // excludes the bytecode that Python adds
	LastUsed time.Time `json:"last_used"`
	InUse    bool      `json:"in_use"`
	// Sandbox names the tenant whose cache has the package. It is empty for unconfined workers.
	Sandbox string `json:"sandbox,omitempty"`
	// Layers has the digests of the entries whose files an image links to.
	Layers []string `json:"layers,omitempty"`

	tree   bool
	pooled int64 // see description
}

// Matches reports whether selector is the package's name, in any spelling that pip accepts, a prefix
// of its digest, the reference of an image, or the name of an environment.
func (p Package) Matches(selector string) bool {
	isEnvironment := p.Name == virtualName || p.Name == condaName
	if (p.isImage() || isEnvironment) && selector == p.Version {
		return true
	}
	selector = strings.ToLower(selector)
	return separators.ReplaceAllString(selector, "-") == p.Name ||
		len(selector) >= ShortDigest && strings.HasPrefix(p.Digest, selector)
}

// Cache is the package cache of one node, including those of its tenants.
type Cache struct{ nodeDir string }

// In returns the cache in a node's directory. The cache need not exist.
func In(nodeDir string) Cache { return Cache{nodeDir} }

// entry is a name in one of the node's caches.
type entry struct {
	sandbox string // see Package
	name    string
	tree    bool
}

func (c Cache) pathOf(e entry) string {
	dir := c.nodeDir
	if e.sandbox != "" {
		dir = filepath.Join(dir, tenant.DirName, e.sandbox)
	}
	if e.tree {
		return filepath.Join(dir, treesName, e.name)
	}
	return filepath.Join(dir, tenant.CacheName, e.name)
}

// path is like pathOf for an entry that is not a tree.
func (c Cache) path(sandbox, name string) string {
	return c.pathOf(entry{sandbox: sandbox, name: name})
}

// List returns the packages, sorted by name and version. An image's size includes its layers, which
// are listed only if no image has them.
func (c Cache) List() ([]Package, error) {
	packages, err := c.all()
	if err != nil {
		return nil, err
	}
	return foldLayers(packages), nil
}

// Size returns the bytes of all entries. It counts each file once, and not at all if the store counts it.
func (c Cache) Size() (size int64, err error) {
	packages, err := c.all()
	return min(ownBytes(packages)+c.sweepPools().own, maxClaimed), err
}

// all is like List, but returns each entry with its own size.
func (c Cache) all() ([]Package, error) {
	entries, err := c.entries()
	if err != nil {
		return nil, err
	}
	packages := []Package{}
	for _, e := range entries {
		if !digestPattern.MatchString(e.name) {
			continue
		}
		switch p, err := c.describe(e); {
		case err == nil:
			packages = append(packages, p)
		case !errors.Is(err, fs.ErrNotExist): // otherwise it has just been evicted
			return nil, fmt.Errorf("reading the package cache: %w", err)
		}
	}
	slices.SortStableFunc(packages, func(a, b Package) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Version, b.Version))
	})
	return packages, nil
}

// Remove removes a package, or returns ErrInUse.
func (c Cache) Remove(p Package) error {
	err := removeEntry(c.pathOf(entry{sandbox: p.Sandbox, name: p.Digest, tree: p.tree}))
	if err == nil && p.tree {
		_ = filetree.RemoveAll(c.path(p.Sandbox, bytecodeName)) // tasks may be filling it again
	}
	return err
}

// removeEntry renames the directory first, so that an interrupted removal leaves no incomplete package.
func removeEntry(path string) error {
	return ifUnused(path, func() error {
		garbage := path + "." + rand.Text() + partialSuffix
		if err := os.Rename(path, garbage); err != nil {
			return err
		}
		return filetree.RemoveAll(garbage)
	})
}

// Sweep removes what interrupted transfers and removals have left behind.
func (c Cache) Sweep() error {
	entries, err := c.entries()
	for _, e := range entries {
		if !strings.HasSuffix(e.name, partialSuffix) {
			continue
		}
		path := c.pathOf(e)
		if failed := ifUnused(path, func() error { return filetree.RemoveAll(path) }); !errors.Is(failed, ErrInUse) {
			err = errors.Join(err, failed)
		}
	}
	return err
}

func (c Cache) entries() ([]entry, error) {
	tenants, err := readNames(filepath.Join(c.nodeDir, tenant.DirName))
	if err != nil {
		return nil, err
	}
	var entries []entry
	for _, sandbox := range append([]string{""}, tenants...) {
		dir := c.path(sandbox, "")
		names, err := readNames(dir)
		if sandbox != "" && errors.Is(err, fs.ErrPermission) && os.Chmod(dir, 0o700) == nil { // a task closed it
			names, err = readNames(dir)
		}
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			entries = append(entries, entry{sandbox: sandbox, name: name})
		}

		trees, err := readNames(c.pathOf(entry{sandbox: sandbox, tree: true}))
		if err != nil {
			return nil, err
		}
		for _, name := range trees {
			entries = append(entries, entry{sandbox: sandbox, name: name, tree: true})
		}
	}
	return entries, nil
}

// readNames lists a directory, which need not exist.
func readNames(dir string) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR) {
		return nil, fmt.Errorf("reading the package cache: %w", err)
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, nil
}

func (c Cache) describe(e entry) (Package, error) {
	path := c.pathOf(e)
	info, err := os.Lstat(path)
	if err != nil {
		return Package{}, err
	}
	d := readDescription(path)
	p := Package{Name: d.Name, Version: d.Version, Bytes: d.Bytes, Digest: e.name, Sandbox: e.sandbox, tree: e.tree}
	if e.tree {
		p.pooled = d.Pooled
	} else if e.sandbox == "" { // only the node caches images
		p.Layers = d.Layers
	}
	p.LastUsed = info.ModTime().UTC()
	err = ifUnused(path, func() error { return nil })
	if p.InUse = errors.Is(err, ErrInUse); p.InUse {
		return p, nil
	}
	return p, err
}

// readDescription returns what it can read of an entry's package.json. A damaged package is still
// listed, so that it can be removed.
func readDescription(path string) (d description) {
	dir, err := os.OpenFile(path, dirFlags, 0)
	if err != nil {
		return d
	}
	defer dir.Close()
	fd, err := unix.Openat(int(dir.Fd()), "package.json", unix.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return d
	}
	f := os.NewFile(uintptr(fd), "package.json")
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
		_ = json.NewDecoder(io.LimitReader(f, maxDescription)).Decode(&d)
	}
	return d
}

// ifUnused calls f while no worker can use an entry, or returns ErrInUse. It does nothing if the
// entry is gone.
func ifUnused(path string, f func() error) error {
	switch dir, err := lock(path); {
	case err == nil:
		defer dir.Close()
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case errors.Is(err, syscall.ENOTDIR), errors.Is(err, syscall.ELOOP), errors.Is(err, fs.ErrPermission):
		// The entry is too damaged for a worker to use.
	default:
		return err
	}
	return f()
}

// dirFlags open a directory, but not a link to one.
const dirFlags = os.O_RDONLY | syscall.O_DIRECTORY | syscall.O_NOFOLLOW

// lock locks a directory exclusively until the file is closed. It does not wait.
func lock(path string) (*os.File, error) {
	dir, err := disk.Lock(path, dirFlags, syscall.LOCK_EX|syscall.LOCK_NB)
	switch {
	case errors.Is(err, syscall.EWOULDBLOCK):
		return nil, ErrInUse
	case err == nil && !disk.IsAt(dir, path): // another process has moved it since it was opened
		_ = dir.Close()
		return nil, fs.ErrNotExist
	}
	return dir, err
}
