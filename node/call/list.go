package call

import (
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/pool/durable"
	"github.com/meshnode/meshnode/internal/core/pool/value"
	"github.com/meshnode/meshnode/protocol"
)

// State is the state of a call in a list.
type State string

// The states.
const (
	Open      State = "open" // it waits or runs
	Succeeded State = "succeeded"
	Failed    State = "failed" // its attempts or its seven days are over
	Canceled  State = "canceled"
)

var phases = map[State]protocol.Phases{
	Open: protocol.PhaseOpen, Succeeded: protocol.PhaseSucceeded, Failed: protocol.PhaseFailed, Canceled: protocol.PhaseCancelled,
}

// Info describes a call, or an item of SubmitAll.
type Info[In any] struct {
	ID        string    `json:"id"`    // of the job, for Func.Job
	Index     int       `json:"index"` // of the item in a job of SubmitAll
	Key       string    `json:"key,omitempty"`
	Item      In        `json:"item"`
	State     State     `json:"state"`
	Submitted time.Time `json:"submitted"`

	Attempts  int    `json:"attempts"`             // that have ended
	Error     string `json:"error,omitempty"`      // of the last attempt that has failed, or else why the job has
	RetriedBy string `json:"retried_by,omitempty"` // the job that Job.Retry has made, if any
}

// List yields the calls that the nodes of n's region have submitted with any version of the function, newest first. With
// states, it yields only the calls in one of them. It reads as the loop goes on, and finds the failed calls without reading
// the others.
//
// The items of SubmitAll are listed one by one, and are Open until their job has ended.
//
// An error with an Info that has an ID concerns only that call, for example an item of another version's type, and the list
// goes on. Any other error ends it. That is api.ErrUnreachable if calls may be missing because too many nodes are.
func (f *Func[In, Out]) List(ctx context.Context, n Host, states ...State) iter.Seq2[Info[In], error] {
	return func(yield func(Info[In], error) bool) {
		selected, err := phasesOf(states)
		if n == nil {
			err = errNoHost
		}
		if err != nil {
			yield(Info[In]{}, err)
			return
		}

		for c, err := range core.Of(n).Durable.List(ctx, f.name, selected) {
			info := Info[In]{ID: c.Job.String()}
			if err == nil {
				info, err = infoOf[In](c)
			}
			if !yield(info, err) {
				return
			}
		}
	}
}

func phasesOf(states []State) (selected protocol.Phases, _ error) {
	if len(states) == 0 {
		states = []State{Open, Succeeded, Failed, Canceled}
	}
	for _, s := range states {
		if phases[s] == 0 {
			return 0, fmt.Errorf("%w: there is no state %.100q; use Open, Succeeded, Failed or Canceled", api.ErrInput, s)
		}
		selected |= phases[s]
	}
	return selected, nil
}

func infoOf[In any](c durable.Call) (info Info[In], err error) {
	info = Info[In]{
		ID: c.Job.String(), Index: c.Index, Key: c.Key, Submitted: c.Submitted,
		Attempts: c.Attempts, Error: c.Error, RetriedBy: c.RetriedBy.String(),
	}
	for state, phase := range phases {
		if phase == c.Phase {
			info.State = state
		}
	}
	if info.Item, err = value.Unmarshal[In](value.Exact, c.Item); err != nil {
		err = fmt.Errorf("the item of job %s is %w; list it with the version that made it", c.Job, err)
	}
	return info, err
}
