package checkup

import (
	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// onEveryNode reports whether every live node already has a copy, so that no more can be made.
func onEveryNode(s api.Short) bool {
	return s.Keeping < protocol.DefaultCopies && s.Copies >= s.Keeping
}

// copies reports under-replicated content. Lost is the number of dead members. A single copy is a
// warning if this node is the last survivor, because the data then depends on one disk.
func copies(s api.Short, lost int) []Finding {
	switch {
	case s.Text() == "":
		return nil
	case onEveryNode(s) && (s.Copies > 1 || lost == 0):
		return []Finding{ok("copies", "%s; %s", s.Text(), s.Hint())}
	}
	return []Finding{problem("copies", Warn, s.Text(), s.Hint())}
}
