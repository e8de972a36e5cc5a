package unixfs

import (
	"context"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
)

// Entry mirrors storage.DirEntry, which documents the fields.
type Entry struct {
	Name    string
	Mode    fs.FileMode
	ModTime time.Time
	Size    int64
	Content protocol.CID
	Target  string
}

// parallelNodes bounds the nodes that a listing fetches at once.
const parallelNodes = 16

// entryTree is an entry and those below it.
type entryTree struct {
	Entry
	children map[string]*entryTree
}

// PutEntries stores a directory. See storage.PutDirectory for details.
func PutEntries(ctx context.Context, p dag.Adder, entries []Entry) (protocol.CID, error) {
	root := &entryTree{Entry: Entry{Mode: fs.ModeDir}}
	for _, e := range entries {
		at, names := root, strings.Split(e.Name, "/")
		for _, name := range names {
			if !validName(name) || !at.Mode.IsDir() || len(names) > dag.MaxNesting {
				return "", fmt.Errorf("%q is not a valid path in a folder", ShortPath(e.Name))
			}
			if at.children == nil {
				at.children = map[string]*entryTree{}
			}
			if at.children[name] == nil {
				at.children[name] = &entryTree{Entry: Entry{Mode: fs.ModeDir}}
			}
			at = at.children[name]
		}
		at.Entry = e
	}
	link, err := root.put(ctx, p)
	return link.CID, err
}

// put stores a tree. A file's attributes are in a node above its content, which therefore keeps its CID.
func (t *entryTree) put(ctx context.Context, p dag.Adder) (dag.Link, error) {
	a := attrs{t.Mode.Perm(), t.ModTime}
	switch {
	case t.Mode&fs.ModeSymlink != 0:
		return putSymlink(ctx, p, t.Target)
	case !t.Mode.IsDir() && t.Size == 0:
		return PutNode(ctx, p, &Node{Kind: KindFile, attrs: a})
	case !t.Mode.IsDir():
		content := dag.Link{CID: t.Content, Total: uint64(t.Size)}
		return PutNode(ctx, p, &Node{Kind: KindFile, Size: t.Size, Sizes: []int64{t.Size}, Links: []dag.Link{content}, attrs: a})
	}
	var links []dag.Link
	for name, child := range t.children {
		link, err := child.put(ctx, p)
		if err != nil {
			return dag.Link{}, err
		}
		link.Name = name
		links = append(links, link)
	}
	return putDirectory(ctx, p, links, a)
}

// Entries lists everything below a directory, with each parent before its entries. It may fail for more entries
// than limit.
func Entries(ctx context.Context, g dag.Getter, root protocol.CID, limit int) ([]Entry, error) {
	n, err := GetNode(ctx, g, root)
	if err != nil {
		return nil, err
	}
	l := &entryLister{get: g, budget: 2 * limit} // the slots of sharded directories count too
	if err := l.list(ctx, n, "", 0); err != nil {
		return nil, fmt.Errorf("listing %s: %w", dag.Describe(root), err)
	}
	return l.entries, nil
}

type entryLister struct {
	get     dag.Getter
	budget  int
	entries []Entry
}

func (l *entryLister) list(ctx context.Context, dir *Node, name string, depth int) error {
	if depth > dag.MaxNesting {
		return dag.Malformed("folders nested deeper than %d", dag.MaxNesting)
	}
	links, err := dir.entries(ctx, l.get, &l.budget)
	if err != nil {
		return err
	}
	entries, dirs := make([]Entry, len(links)), make([]*Node, len(links))
	group, fetching := errgroup.WithContext(ctx)
	group.SetLimit(parallelNodes)
	for i, link := range links {
		group.Go(func() error {
			n, err := GetNode(fetching, l.get, link.CID)
			if err != nil {
				return err
			}
			entries[i] = n.entry(path.Join(name, link.Name), link.CID)
			if n.isDir() {
				dirs[i] = n
			}
			return nil
		})
	}
	err = group.Wait()
	for i := 0; err == nil && i < len(links); i++ {
		l.entries = append(l.entries, entries[i])
		if dirs[i] != nil {
			err = l.list(ctx, dirs[i], entries[i].Name, depth+1)
		}
	}
	return err
}

// entry describes the node c.
func (n *Node) entry(name string, c protocol.CID) Entry {
	e := Entry{Name: name, Mode: n.attrs.perm, ModTime: n.attrs.modTime}
	switch {
	case n.isDir():
		e.Mode |= fs.ModeDir
	case !n.isFile():
		e.Mode = fs.ModeSymlink
		e.Target = string(n.Data)
	case len(n.Links) == 1 && len(n.Data) == 0:
		e.Size, e.Content = n.Size, n.Links[0].CID
	case n.Size > 0:
		e.Size, e.Content = n.Size, c
	}
	return e
}
