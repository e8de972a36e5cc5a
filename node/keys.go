package node

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/meshnode/meshnode/internal/net/mesh"
)

// meshFolder is where in a node's home its keys are.
const meshFolder = "mesh"

// keepKeys refuses to store what is at path when a node's home is there: every member
// could read its keys then.
func keepKeys(ctx context.Context, path string) error {
	key, err := mesh.FindKey(ctx, path)
	if err != nil || key == "" {
		return err
	}
	return keyError(key)
}

func keyError(key string) error {
	home := filepath.Dir(key)
	if filepath.Base(home) == meshFolder {
		home = filepath.Dir(home)
	}
	return fmt.Errorf("%w: %s is the home of a node, and %s in it lets whoever reads it pass for that node: nothing of this was stored; name what you want to store without that folder, or move it elsewhere",
		ErrInput, home, filepath.Base(key))
}
