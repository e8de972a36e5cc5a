package unixfs

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"github.com/meshnode/meshnode/internal/core/data/dag"
)

// maxTarget limits the target of a symbolic link, as Linux does.
const maxTarget = 4 << 10

// staysInside reports whether a symbolic link in a directory depth levels below the root points
// inside the root. It rejects ".." after a name, because that name may be another link.
func staysInside(target string, depth int) bool {
	malformed := target == "" || len(target) > maxTarget || strings.ContainsRune(target, 0)
	if malformed || filepath.IsAbs(target) {
		return false
	}
	named := false
	for part := range strings.SplitSeq(filepath.ToSlash(target), "/") {
		switch part {
		case "", ".":
		case "..":
			if depth--; named || depth < 0 {
				return false
			}
		default:
			named = true
		}
	}
	return true
}

// scanLink keeps a symbolic link that stays inside the root. It skips and counts other links,
// because their targets do not exist on other machines. A link directly in the root has depth 1.
func (im *importer) scanLink(path, name string, depth int) (*entry, error) {
	target, err := os.Readlink(path)
	if err != nil {
		return nil, err
	}
	if !staysInside(target, depth-1) {
		im.left++
		return nil, nil
	}
	return &entry{name: name, target: target}, nil
}

// putSymlink stores a symbolic link.
func putSymlink(ctx context.Context, p dag.Adder, target string) (dag.Link, error) {
	return PutNode(ctx, p, &Node{Kind: KindSymlink, Data: []byte(target)})
}
