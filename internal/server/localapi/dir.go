package localapi

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/location"
)

// DirVariable is the environment variable that overrides the default directory of a node.
const DirVariable = "MESHNODE_DIR"

// NodeDir returns the absolute path of a node's directory. If chosen is empty, it uses [DirVariable], or else
// ~/.meshnode.
func NodeDir(chosen string) (string, error) {
	if dir := cmp.Or(chosen, os.Getenv(DirVariable)); dir != "" {
		if err := location.Check(dir); err != nil {
			return "", fmt.Errorf("the node's directory: %w", err)
		}
		return filepath.Abs(dir)
	}
	user, err := os.UserHomeDir()
	if err != nil {
		return "", cause.WithHint(fmt.Errorf("finding the home directory: %w", err), "set the node's directory with --dir")
	}
	return filepath.Join(user, ".meshnode"), nil
}
