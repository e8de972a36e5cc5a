package progress

import (
	"errors"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/protocol"
)

// Outage tells a waiter once that its node is cut off from the job, and once that this is over. It is not safe for
// concurrent use.
type Outage struct{ ongoing bool }

// Observe takes a report of a wait, or the result of a query for the job's status. It returns a note or "".
func (o *Outage) Observe(st api.JobStatus, err error) (note string) {
	cutOff := st.Cause == protocol.CauseCutOff || errors.Is(err, cause.ErrCutOff)
	switch {
	case cutOff && !o.ongoing:
		o.ongoing = true
		return "this node is cut off from the nodes that know the job; still waiting (meshnode peer ls shows which are offline)"
	case !cutOff && err == nil && o.ongoing:
		o.ongoing = false
		return "the job is within reach again"
	}
	return ""
}
