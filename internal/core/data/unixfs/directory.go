package unixfs

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"math/bits"
	"sort"
	"strings"

	"github.com/spaolacci/murmur3"

	"github.com/meshnode/meshnode/internal/core/data/dag"
)

// PutDirectory stores a directory and returns the link to it. The entries must have distinct names.
// A directory larger than shardAbove becomes a HAMT.
func PutDirectory(ctx context.Context, p dag.Adder, entries []dag.Link) (dag.Link, error) {
	return putDirectory(ctx, p, entries, attrs{})
}

func putDirectory(ctx context.Context, p dag.Adder, entries []dag.Link, a attrs) (dag.Link, error) {
	sort.Slice(entries, func(i, j int) bool { return entries[i].Name < entries[j].Name })
	if directorySize(entries) > shardAbove {
		hashes := make([]uint64, len(entries))
		for i, e := range entries {
			hashes[i] = murmur3.Sum64([]byte(e.Name))
		}
		return putShard(ctx, p, entries, hashes, 0, a)
	}
	return PutNode(ctx, p, &Node{Kind: KindDirectory, Links: entries, attrs: a})
}

// directorySize returns the encoded size of an unsharded directory.
func directorySize(entries []dag.Link) int {
	size := 4 // the size of an empty directory
	for _, e := range entries {
		size += e.EncodedSize()
	}
	return size
}

// hashBits is the number of hash bits that select a slot. slotDigits is the number of hex digits
// that encode the slot in a link's name.
const (
	hashBits   = 8
	slotDigits = 2
)

// putShard stores the HAMT node at the given depth. Each entry is placed in the first node in which
// no other entry shares its slot. The structure matches boxo's ipld/unixfs/hamt.
func putShard(ctx context.Context, p dag.Adder, entries []dag.Link, hashes []uint64, depth int, a attrs) (dag.Link, error) {
	if depth*hashBits >= 64 {
		return dag.Link{}, fmt.Errorf("storing a folder: the names %q and %q have the same hash", entries[0].Name, entries[1].Name)
	}
	var slots [shardWidth][]int
	for i, h := range hashes {
		slot := h >> (64 - hashBits*(depth+1)) & (shardWidth - 1)
		slots[slot] = append(slots[slot], i)
	}
	n := Node{Kind: KindHAMT, hash: hashMurmur3, fanout: shardWidth, attrs: a}
	var used [shardWidth / 8]byte // the bit of slot 0 is the lowest of the last byte
	for slot, members := range slots {
		if len(members) == 0 {
			continue
		}
		used[len(used)-1-slot/8] |= 1 << (slot % 8)
		link := entries[members[0]]
		name := fmt.Sprintf("%0*X", slotDigits, slot)
		if len(members) == 1 {
			name += link.Name
		} else {
			inner, innerHashes := make([]dag.Link, len(members)), make([]uint64, len(members))
			for i, m := range members {
				inner[i], innerHashes[i] = entries[m], hashes[m]
			}
			var err error
			if link, err = putShard(ctx, p, inner, innerHashes, depth+1, attrs{}); err != nil {
				return dag.Link{}, err
			}
		}
		link.Name = name
		n.Links = append(n.Links, link)
	}
	n.Data = bytes.TrimLeft(used[:], "\x00")
	return PutNode(ctx, p, &n)
}

// entries returns the entries of directory n, sorted by name. It checks that the names are valid
// and distinct.
func (n *Node) entries(ctx context.Context, g dag.Getter, budget *int) ([]dag.Link, error) {
	var out []dag.Link
	var err error
	switch n.Kind {
	case KindDirectory:
		*budget -= len(n.Links)
		out = n.Links
	case KindHAMT:
		out, err = n.shardEntries(ctx, g, nil, 0, budget)
	default:
		err = dag.Malformed("not a folder")
	}
	if err != nil {
		return nil, err
	}
	if *budget < 0 {
		return nil, dag.Malformed("too many files to list")
	}
	sort.SliceStable(out, func(i, j int) bool { return out[i].Name < out[j].Name })
	for i, e := range out {
		if !validName(e.Name) {
			return nil, dag.Malformed("an entry named %.300q", e.Name)
		}
		if i > 0 && out[i-1].Name == e.Name {
			return nil, dag.Malformed("two entries named %q", e.Name)
		}
	}
	return out, nil
}

// shardEntries appends the entries of a HAMT node and its descendants.
func (n *Node) shardEntries(ctx context.Context, g dag.Getter, out []dag.Link, depth int, budget *int) ([]dag.Link, error) {
	if depth*hashBits >= 64 {
		return nil, dag.Malformed("a sharded folder deeper than its hash")
	}
	digits := (bits.Len64(n.fanout-1) + 3) / 4
	for _, l := range n.Links {
		if *budget--; *budget < 0 {
			return nil, dag.Malformed("too many files to list")
		}
		if len(l.Name) < digits {
			return nil, dag.Malformed("a slot named %q", l.Name)
		}
		if len(l.Name) > digits {
			l.Name = l.Name[digits:]
			out = append(out, l)
			continue
		}
		inner, err := getShard(ctx, g, l)
		if err != nil {
			return nil, err
		}
		if out, err = inner.shardEntries(ctx, g, out, depth+1, budget); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// getShard fetches the HAMT node that a slot links to.
func getShard(ctx context.Context, g dag.Getter, slot dag.Link) (*Node, error) {
	n, err := GetNode(ctx, g, slot.CID)
	if err == nil && n.Kind != KindHAMT {
		return nil, dag.Malformed("a child of a sharded folder is not a shard")
	}
	return n, err
}

// MaxEntries limits the files and directories in one traversal. A few blocks that link to each
// other many times can describe more entries than any machine could visit.
const MaxEntries = 1 << 22

// validName reports whether name is a valid file name on every supported system.
func validName(name string) bool {
	switch name {
	case "", ".", "..":
		return false
	}
	return len(name) <= 255 && !strings.ContainsAny(name, "/\x00")
}

// lookup returns the named entry of directory n, or fs.ErrNotExist. In a sharded directory it reads
// only the nodes on the path to the entry.
func (n *Node) lookup(ctx context.Context, g dag.Getter, name string) (dag.Link, error) {
	if !validName(name) {
		return dag.Link{}, fs.ErrNotExist
	}
	hash, used := murmur3.Sum64([]byte(name)), 0
	for n.Kind == KindHAMT {
		width := bits.Len64(n.fanout - 1)
		if used+width > 64 {
			return dag.Link{}, dag.Malformed("a sharded folder deeper than its hash")
		}
		slot := fmt.Sprintf("%0*X", (width+3)/4, hash<<used>>(64-width))
		used += width
		if l, found := n.link(slot + name); found {
			l.Name = name
			return l, nil
		}
		l, found := n.link(slot)
		if !found {
			return dag.Link{}, fs.ErrNotExist
		}
		var err error
		if n, err = getShard(ctx, g, l); err != nil {
			return dag.Link{}, err
		}
	}
	l, found := n.link(name)
	if n.Kind != KindDirectory || !found {
		return dag.Link{}, fs.ErrNotExist
	}
	return l, nil
}

// link returns the first link with the given name.
func (n *Node) link(name string) (dag.Link, bool) {
	for _, l := range n.Links {
		if l.Name == name {
			return l, true
		}
	}
	return dag.Link{}, false
}
