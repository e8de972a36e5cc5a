package render

import (
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
)

// Behind says why a node waits before it serves the tree, or why its tree may be outdated.
func Behind(b *api.Behind) string {
	const maxNamed = 4
	offline := termtext.Printable(quantity.JoinUpTo(b.Offline, ", ", maxNamed))
	if b.HeldUntil.IsZero() {
		return fmt.Sprintf("the tree may be behind, because this node has not met the others since it started (%s)", offline)
	}
	return fmt.Sprintf("this node has just started, and the others may have changed the tree (%s); waiting until %s at most",
		offline, Time(&b.HeldUntil))
}
