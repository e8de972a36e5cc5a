package render

import (
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
)

// Voters names the nodes that hold the keys, and says what stops or would stop them.
func Voters(v api.Voters) string {
	nodes := strings.Join(v.Nodes, ", ")
	switch {
	case len(v.Awaited) > 0:
		return "none until these nodes are upgraded and online: " + strings.Join(v.Awaited, ", ")
	case len(v.Nodes) == 0 && len(v.Needed) == 0:
		return "none yet"
	case len(v.Nodes) == 0:
		return "none yet; keys wait for " + strings.Join(v.Needed, ", ")
	case len(v.Needed) > 0:
		return nodes + "; keys are unavailable without " + strings.Join(v.Needed, ", ")
	case len(v.Critical) > 0:
		return nodes + "; keys stop if " + strings.Join(v.Critical, " or ") + " fails"
	}
	return nodes
}

// KeyRecovery returns a line on what a removal has done to the keys, or "" if r is nil.
func KeyRecovery(r *api.KeyRecovery) string {
	const noQuorum = "the voters had no quorum without it, so the keys "
	const lost = "; any later write that only removed nodes had is lost\n"
	switch {
	case r == nil:
		return ""
	case !r.Done && len(r.Needed) > 0:
		return noQuorum + "will continue from the newest copy that is left, once these nodes are online or removed: " +
			strings.Join(r.Needed, ", ") + lost
	case !r.Done:
		return noQuorum + "will continue from the newest copy that is left" + lost
	case r.LastWrite.IsZero():
		return noQuorum + "start out empty, because no other node has any; those that only removed nodes had are lost\n"
	}
	return noQuorum + "continue from a copy whose last write is from " + r.LastWrite.Local().Format(time.DateTime) + lost
}
