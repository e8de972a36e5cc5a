package play

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/drawn/model"
)

// ErrUnreachable is how a Simulation reports api.ErrUnreachable for a durable call.
var ErrUnreachable = errors.New("unreachable")

// call submits the job of a Go function. With a key, a second submission must find the same job.
func (p *player) call(j *model.Job) bool {
	ctx, cancel := context.WithTimeout(p.ctx, stuckAfter)
	defer cancel()
	id, err := p.simulation.Call(ctx, j)
	if err != nil {
		return p.refuseCall(j, err)
	}
	if j.Key() != "" && p.mesh.IsCalm(j.Submitted, time.Now()) {
		if again, err := p.simulation.Call(ctx, j); again != id {
			p.failJob(model.WrongResult, j, "its key has also made the job %q: %v", again, err)
		}
	}
	return p.accept(j, Reply{Stdout: id})
}

// retryCall makes j by retrying the durable call that it follows. A second retry, by another user, must find the same job.
func (p *player) retryCall(j *model.Job) bool {
	ctx, cancel := context.WithTimeout(p.ctx, stuckAfter)
	defer cancel()
	j.Submitted = time.Now()
	id, err := p.simulation.Retry(ctx, j.Owner.Name(), j.Follows)
	if err != nil {
		return p.refuseCall(j, err)
	}
	if p.mesh.IsCalm(j.Submitted, time.Now()) {
		other := p.otherUser(j.Owner).Name()
		if again, err := p.simulation.Retry(ctx, other, j.Follows); again != id {
			p.failJob(model.WrongResult, j, "a second retry, on %s, has made the job %q: %v", other, again, err)
		}
	}
	return p.accept(j, Reply{Stdout: id})
}

// refuseCall checks the error of a submission, and returns false.
func (p *player) refuseCall(j *model.Job, err error) bool {
	p.logf("  %v", err)
	onlyLacksMajority := j.IsDurable() && p.mesh.CanRun(j) && p.mesh.LacksMajority(j.Owner, j.Submitted)
	if onlyLacksMajority && !errors.Is(err, ErrUnreachable) {
		p.failJob(model.Unexplained, j, "its node reaches no majority, but the error is not api.ErrUnreachable: %v", err)
	}
	return p.accept(j, Reply{Stderr: err.Error(), Status: 1})
}

// valuesOf returns the values of a batch as a node gets them, one on each line.
func (p *player) valuesOf(j *model.Job, n *model.Node) (string, error) {
	ctx, cancel := context.WithTimeout(p.ctx, stuckAfter)
	defer cancel()
	values, err := p.simulation.Values(ctx, n.Name(), j)
	return strings.Join(values, "\n") + "\n", err
}

// checkLists checks each durable call against the list of a node in its region.
func (p *player) checkLists() {
	lists := map[*model.Node][]model.Listed{} // the latest of each node
	for _, j := range p.mesh.Jobs {
		if !j.IsDurable() || j.Removed {
			continue
		}

		n := p.observer(j)
		var failures []model.Failure
		isListed := func() bool {
			failures = p.mesh.CheckListed(j, p.statusOn(n, j.ID).verdict(), lists[n], time.Now())
			return len(failures) == 0
		}
		var err error
		agrees := isListed() || p.waitUntil(agreementTime, func() bool {
			ctx, cancel := context.WithTimeout(p.ctx, stuckAfter)
			defer cancel()
			lists[n], err = p.simulation.List(ctx, n.Name())
			p.logf("  %s lists %d calls, with the error %v", n.Name(), len(lists[n]), err)
			return err == nil && isListed()
		})
		if err != nil {
			p.failJob(model.Refused, j, "%s cannot list it: %v", n.Name(), err)
		} else if !agrees {
			p.fail(failures...)
		}
	}
}
