package node

import (
	"context"
	"fmt"
	"strings"

	"github.com/meshnode/meshnode/protocol"
)

// expand replaces what inputs name in the shared tree by the files that are there now,
// each as TreePrefix and its path, in the order of the paths. It fails with ErrInput where
// a name means no file.
func (t *Tree) expand(ctx context.Context, inputs []string) (names []string, files map[string]protocol.CID, err error) {
	files = map[string]protocol.CID{}
	for _, in := range inputs {
		name, inTree := strings.CutPrefix(in, TreePrefix)
		if !inTree {
			names = append(names, in)
			continue
		}
		found, _, err := GlobTree(ctx, t, name)
		if err != nil {
			return nil, nil, fmt.Errorf("%w: the input %s: %w", ErrInput, in, err)
		}
		if len(found) == 0 {
			return nil, nil, fmt.Errorf("%w: the input %s means no file of the shared tree", ErrInput, in)
		}
		for _, info := range found {
			names = append(names, TreePrefix+info.Path)
			files[TreePrefix+info.Path] = info.CID
		}
	}
	return names, files, nil
}
