// Package flatten builds the root directory of a container image from its unpacked layers.
//
// It applies the layers to a tree in memory, where it follows symbolic links without leaving the root.
// It then writes that tree as directories, and hard links to the layers' objects. Each system call
// names one entry of a directory that was just created, so the kernel follows no link from an image.
//
// An overlay with a lower directory for each layer would need whiteout devices or extended attributes. It
// would also limit the number of layers, and would not follow a lower layer's links.
//
// Calls for different directories may run concurrently.
package flatten

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/feature/images/layer"
)

const (
	// maxLinks limits the symbolic links in one path, as Linux does.
	maxLinks = 40
	// stepsPerEntry, times the limit on entries, limits the work for an image. Without it, links and
	// whiteouts could make a small layer take hours.
	stepsPerEntry = 128
	// impliedMode is the mode of a directory that no layer lists.
	impliedMode = 0o755
)

// Build creates the directory root from the directories of unpacked layers, lowest first. It returns
// the space that root takes besides the layers. It fails with layer.ErrInvalid, or with the error of ctx or
// the disk. The caller must then discard root.
func Build(ctx context.Context, layers []string, root string, limits layer.Limits) (size int64, err error) {
	limits = limits.WithDefaults()
	t := &tree{root: newDir(), budget: layer.NewBudget(limits), steps: limits.Entries * stepsPerEntry}
	for i, dir := range layers {
		t.layer = i
		err := layer.EachEntry(dir, func(e *layer.Entry) error {
			if err := ctx.Err(); err != nil {
				return err
			}
			return t.apply(e)
		})
		if err != nil {
			return 0, fmt.Errorf("layer %d: %w", i+1, err)
		}
	}
	return write(ctx, t.root, layers, root)
}

// node is a directory, or one name of a layer's object.
type node struct {
	// touched is the last layer that has listed this path or one below it. That layer's whiteouts spare it.
	touched int

	children       map[string]*node // nil unless it is a directory
	mode           uint32
	seconds, nanos int64

	layer, object int
	target        string // empty unless it is a symbolic link
}

func newDir() *node { return &node{children: map[string]*node{}, mode: impliedMode} }

func (n *node) isDir() bool { return n != nil && n.children != nil }

// child returns an entry of n, or nil. The receiver may be nil or a file.
func (n *node) child(name string) *node {
	if n == nil {
		return nil
	}
	return n.children[name]
}

// tree is an image while its layers are being applied.
type tree struct {
	root   *node
	layer  int // the one that is being applied
	budget *layer.Budget
	steps  int // that remain; see stepsPerEntry
}

func (t *tree) apply(e *layer.Entry) error {
	if err := t.budget.Spend(e); err != nil {
		return err
	}
	if t.steps < 0 {
		return layer.Invalid("its links and whiteouts take too long to resolve")
	}
	switch e.Kind {
	case layer.Whiteout:
		dir, name := path.Split(e.Path)
		parent, err := t.find(dir)
		t.removeLower(parent, name)
		return err
	case layer.Opaque:
		dir, err := t.find(e.Path)
		t.empty(dir)
		return err
	case layer.Dir:
		return t.addDir(e)
	case layer.HardLink:
		return t.addHardLink(e)
	}
	return t.add(e.Path, node{layer: t.layer, object: e.Object, target: e.Target})
}

// removeLower removes what the lower layers have at an entry of dir.
func (t *tree) removeLower(dir *node, name string) {
	t.steps--
	switch n := dir.child(name); {
	case n == nil:
	case n.touched == t.layer:
		t.empty(n)
	default:
		delete(dir.children, name)
	}
}

// empty removes what the lower layers have below dir.
func (t *tree) empty(dir *node) {
	if !dir.isDir() {
		return
	}
	for name := range dir.children {
		t.removeLower(dir, name)
	}
}

// addDir keeps the entries of an existing directory, and replaces anything else.
func (t *tree) addDir(e *layer.Entry) error {
	dir := t.root
	if e.Path != "" {
		parent, name, err := t.makeParent(e.Path)
		if err != nil {
			return err
		}
		if dir = parent.children[name]; !dir.isDir() {
			dir = newDir()
			parent.children[name] = dir
		}
	}
	dir.touched = t.layer
	dir.mode = e.Mode
	dir.seconds, dir.nanos = e.Seconds, e.Nanos
	return nil
}

func (t *tree) addHardLink(e *layer.Entry) error {
	dir, name := path.Split(e.Target)
	parent, err := t.find(dir)
	if err != nil {
		return err
	}
	original := parent.child(name)
	if original == nil || original.isDir() {
		return layer.Invalid("%.200q is a hard link to %.200q, which is not a file of the image", e.Path, e.Target)
	}
	return t.add(e.Path, *original)
}

// add replaces whatever is at a path.
func (t *tree) add(at string, n node) error {
	parent, name, err := t.makeParent(at)
	if err != nil {
		return err
	}
	n.touched = t.layer
	parent.children[name] = &n
	return nil
}

// step is an element of a path without symbolic links. Its node is nil if it does not exist.
type step struct {
	name string
	node *node
}

// find returns the node at a path, or nil. It follows all symbolic links.
func (t *tree) find(at string) (*node, error) {
	steps, err := t.resolve(at)
	if err != nil {
		return nil, err
	}
	return steps[len(steps)-1].node, nil
}

// resolve returns the steps from the root, which is the first, to a path. Absolute links start at the
// root, and the root is its own parent.
func (t *tree) resolve(at string) ([]step, error) {
	steps := []step{{node: t.root}}
	for rest, links := at, 0; rest != ""; t.steps-- {
		var name string
		name, rest, _ = strings.Cut(rest, "/")
		switch n := steps[len(steps)-1].node.child(name); {
		case name == "" || name == ".":
		case name == "..":
			steps = steps[:max(1, len(steps)-1)]
		case n == nil || n.target == "":
			steps = append(steps, step{name, n})
		case links == maxLinks:
			return nil, layer.Invalid("the path %.200q leads through more than %d symbolic links", at, maxLinks)
		default:
			links++
			rest = n.target + "/" + rest
			if path.IsAbs(n.target) {
				steps = steps[:1]
			}
		}
	}
	return steps, nil
}

// makeParent returns the directory of a new entry, and its name there. It creates the directories that
// are missing, and marks all as touched.
func (t *tree) makeParent(at string) (parent *node, name string, err error) {
	dir, name := path.Split(at)
	steps, err := t.resolve(dir)
	if err != nil {
		return nil, "", err
	}
	if !fitsLinux(append(steps[1:], step{name: name})) {
		return nil, "", layer.Invalid("%.200q exceeds the limit of %d bytes for a name or %d for a path", at, layer.MaxName, layer.MaxPath)
	}
	parent = t.root
	for _, s := range steps[1:] {
		if s.node == nil {
			if err := t.budget.Spend(&layer.Entry{Path: s.name}); err != nil {
				return nil, "", err
			}
			s.node = newDir()
			parent.children[strings.Clone(s.name)] = s.node // the name must not keep a long path in memory
		}
		if !s.node.isDir() {
			return nil, "", layer.Invalid("%.200q is below %q, which is not a directory", at, s.name)
		}
		s.node.touched = t.layer
		parent = s.node
	}
	return parent, name, nil
}

// fitsLinux reports whether a path is within the limits on names and paths.
func fitsLinux(steps []step) bool {
	length := len(steps) - 1 // the slashes
	for _, s := range steps {
		length += len(s.name)
	}
	hasLongName := slices.ContainsFunc(steps, func(s step) bool { return len(s.name) > layer.MaxName })
	return length <= layer.MaxPath && !hasLongName
}
