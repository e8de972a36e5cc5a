package unixfs

import (
	"context"
	"errors"
	"fmt"
	"sort"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
)

// Info describes a file or directory.
type Info struct {
	Dir   bool
	Size  int64 // total content size of all files
	Files int
}

// Stat describes the file or directory under root.
func Stat(ctx context.Context, g dag.Getter, root protocol.CID) (Info, error) {
	n, err := GetNode(ctx, g, root)
	if err != nil {
		return Info{}, err
	}
	info := Info{Dir: n.isDir()}
	err = Files(ctx, g, root, func(_ string, _ protocol.CID, size int64) error {
		info.Files++
		if info.Size += size; info.Size < 0 {
			return dag.Malformed("%s: total size overflows", root)
		}
		return nil
	})
	return info, err
}

// Files calls visit for every file under root, in byte order of the full paths: "a-b", then "a/x",
// then "ab". See storage.Files for details.
func Files(ctx context.Context, g dag.Getter, root protocol.CID, visit func(path string, file protocol.CID, size int64) error) error {
	w := fileWalk{get: g, visit: visit, budget: MaxEntries}
	if err := w.walk(ctx, "", dag.Link{CID: root}, 0); err != nil {
		return fmt.Errorf("listing the files of %s: %w", dag.Describe(root), err)
	}
	return nil
}

type fileWalk struct {
	get    dag.Getter
	visit  func(path string, file protocol.CID, size int64) error
	budget int
}

// child is a directory entry whose type is known. It does not retain the node, because a directory
// may have very many entries.
type child struct {
	link dag.Link
	dir  bool
	size int64
}

func (w *fileWalk) walk(ctx context.Context, path string, link dag.Link, depth int) error {
	c, n, err := w.resolve(ctx, link)
	if err != nil {
		return err
	}
	if !c.dir {
		return w.visit(path, link.CID, c.size)
	}
	return w.directory(ctx, path, n, depth)
}

func (w *fileWalk) directory(ctx context.Context, path string, n *Node, depth int) error {
	if depth > dag.MaxNesting {
		return dag.Malformed("folders nested deeper than %d", dag.MaxNesting)
	}
	links, err := n.entries(ctx, w.get, &w.budget)
	if err != nil {
		return fmt.Errorf("folder %q: %w", path, err)
	}
	children := make([]child, 0, len(links))
	for _, l := range links {
		c, _, err := w.resolve(ctx, l)
		if errors.Is(err, errIsLink) {
			continue
		}
		if err != nil {
			return fmt.Errorf("entry %q of folder %q: %w", l.Name, path, err)
		}
		children = append(children, c)
	}
	sort.Slice(children, func(i, j int) bool { return children[i].key() < children[j].key() })
	for _, c := range children {
		if err := ctx.Err(); err != nil {
			return err
		}
		below := c.link.Name
		if path != "" {
			below = path + "/" + below
		}
		if c.dir {
			err = w.walk(ctx, below, c.link, depth+1)
		} else {
			err = w.visit(below, c.link.CID, c.size)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// key sorts directory entries in the order of the full paths under them.
func (c child) key() string {
	if c.dir {
		return c.link.Name + "/"
	}
	return c.link.Name
}

var errIsLink = errors.New("is a symbolic link, which cannot be read here")

// resolve determines an entry's type and size. A raw block is a file whose size is in the link, so
// it is not fetched.
func (w *fileWalk) resolve(ctx context.Context, l dag.Link) (child, *Node, error) {
	if l.CID.Codec() == protocol.CodecRaw && l.Total > 0 && l.Total <= protocol.MaxBlock {
		return child{link: l, size: int64(l.Total)}, nil, nil
	}
	n, err := GetNode(ctx, w.get, l.CID)
	if err != nil {
		return child{}, nil, err
	}
	if !n.isDir() && !n.isFile() {
		return child{}, nil, fmt.Errorf("%s %w", l.CID, errIsLink)
	}
	return child{link: l, dir: n.isDir(), size: n.Size}, n, nil
}

// Leaves calls visit, in order, for each raw leaf that overlaps a range of a file, with the part of
// the leaf that is in the range. It does not read the leaves, so the caller must check their sizes.
func Leaves(ctx context.Context, g dag.Getter, root protocol.CID, offset, length int64, visit func(leaf protocol.CID, offset, length int64) error) error {
	var walk func(c protocol.CID, offset, length int64, depth int) error
	walk = func(c protocol.CID, offset, length int64, depth int) error {
		if c.Codec() == protocol.CodecRaw {
			return visit(c, offset, length)
		}
		n, err := GetNode(ctx, g, c)
		if err != nil {
			return err
		}
		onlyLinks := n.isFile() && len(n.Data) == 0
		inFile := offset >= 0 && length <= n.Size-offset
		if !onlyLinks || !inFile || depth > maxFileDepth {
			return dag.Malformed("%s has no raw leaves for bytes %d+%d", c, offset, length)
		}
		for end := offset + length; offset < end && err == nil; offset += length {
			i, start := span{node: n}.child(offset)
			length = min(end, start+n.Sizes[i]) - offset
			err = walk(n.Links[i].CID, offset-start, length, depth+1)
		}
		return err
	}
	return walk(root, offset, length, 0)
}
