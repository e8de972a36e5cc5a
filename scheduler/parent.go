package scheduler

import (
	"fmt"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// A job ends with the cancellation of its parent; see protocol.Origin. Only a user may sign a Cancelled fact, so the
// coordinator records a failure with protocol.CauseParent, which counts as a cancellation.
//
// The child's coordinator asks about the parent, because the parent's run cannot tell a deploy from a
// cancellation, and may be lost. A list of children in the parent's ledger would be incomplete if a run
// were lost between its two writes. A child may thus start before its coordinator has heard of the
// cancellation.

// ParentCanceled tells the coordinator that the job's parent was canceled. A later Tick ends the job.
func (s *Steward) ParentCanceled() {
	s.isOrphan = true
	s.restsUntil = time.Time{}
}

func (p *Plan) endWithParent() []Effect {
	text := fmt.Sprintf("cancelled with job %s, which had submitted it", p.Manifest.Origin.Parent)
	return []Effect{Conclude{Job: p.Job, Text: text, Cause: protocol.CauseParent, Firm: true}}
}

// IsCanceled reports whether the job has ended because it or its parent was canceled.
func (p *Plan) IsCanceled() bool {
	end := p.Ended()
	return end != nil && (end.Kind == protocol.Cancelled || end.Cause == protocol.CauseParent)
}
