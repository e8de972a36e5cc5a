package render

import (
	"fmt"

	"github.com/meshnode/meshnode/internal/quantity"
	"github.com/meshnode/meshnode/protocol"
)

// Verification describes how a job's results are verified, or returns "" if they are not.
func Verification(p protocol.Policy) string {
	switch {
	case p.Verify > 0:
		return fmt.Sprintf("%d nodes must agree on each task", p.Verify)
	case p.SpotCheck > 0:
		return fmt.Sprintf("a second node must confirm a random %s of the tasks", quantity.FormatPercent(p.SpotCheck))
	}
	return ""
}
