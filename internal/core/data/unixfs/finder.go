package unixfs

import (
	"context"
	"errors"
	"io/fs"
	"strings"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
)

// Finder looks up single entries below a directory. It keeps the nodes along the latest path, so sorted names
// fetch each directory once. It is not safe for concurrent use.
type Finder struct {
	get    dag.Getter
	root   protocol.CID
	latest map[protocol.CID]*Node
}

// NewFinder returns a Finder for the directory root.
func NewFinder(get dag.Getter, root protocol.CID) *Finder { return &Finder{get: get, root: root} }

// Find returns an entry as Entries lists it, or nil if there is none. It follows no links.
func (f *Finder) Find(ctx context.Context, name string) (*Entry, error) {
	known := f.latest
	f.latest = map[protocol.CID]*Node{}
	at := f.root
	for rest := strings.Split(name, "/"); ; rest = rest[1:] {
		n := known[at]
		if n == nil {
			var err error
			if n, err = GetNode(ctx, f.get, at); err != nil {
				return nil, err
			}
		}
		f.latest[at] = n
		if len(rest) == 0 {
			return new(n.entry(name, at)), nil
		}

		link, err := n.lookup(ctx, f.get, rest[0])
		if errors.Is(err, fs.ErrNotExist) {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		at = link.CID
	}
}
