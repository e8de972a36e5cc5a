package daemon

import (
	"context"
	"fmt"
	"net"
	"os"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/jobs/enter"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi"
)

// CheckForward returns an error if text is no valid element of Options.Forwards.
func CheckForward(text string) error {
	_, err := enter.ParseStanding(text)
	return err
}

// forwardWait bounds how long a start waits for the first attempts to open its forwards.
const forwardWait = 10 * time.Second

// Forward describes a forward that a node keeps open.
type Forward struct {
	Forward string `json:"forward"` // as in Options.Forwards
	State   string `json:"state"`   // for people
}

// ForwardFacts returns a row for each forward.
func ForwardFacts(forwards []Forward) (rows render.Facts) {
	for _, f := range forwards {
		rows.Add("forward", termtext.Printable(f.Forward+": "+f.State))
	}
	return rows
}

// availableForwards parses o.Forwards. It fails if one of the local ports is not available.
func (o *Options) availableForwards() (forwards []enter.Standing, err error) {
	for _, text := range o.Forwards {
		f, err := enter.ParseStanding(text)
		if err != nil {
			return nil, err
		}
		ln, err := net.Listen("tcp", f.Ports.Local)
		if err != nil {
			return nil, cause.WithHint(fmt.Errorf("--forward %s: %w", text, err),
				"choose another local port in --forward, or under forward in config.yaml")
		}
		_ = ln.Close() // it has only shown that the port is available
		forwards = append(forwards, f)
	}
	return forwards, nil
}

// keepForwards keeps o.Forwards open until stop is called, and records their states in process. It is a client
// of the node, like meshnode forward. It returns when each has been tried once. Their notes wait until logging
// is closed, so that they reach the node's log.
func (o *Options) keepForwards(ctx context.Context, process *processLock, logging <-chan struct{}) (stop func(), err error) {
	if len(o.Forwards) == 0 {
		return func() {}, nil
	}
	forwards, err := o.availableForwards()
	if err != nil {
		return nil, err
	}
	c, err := localapi.Dial(o.Config.Dir)
	if err != nil {
		return nil, err
	}
	var keepers []func(context.Context)
	tried := make(chan struct{}, len(forwards))
	for i, f := range forwards {
		process.update(func(p *Process) { p.Forwards = append(p.Forwards, Forward{o.Forwards[i], "looking for the job"}) })
		markTried := sync.OnceFunc(func() { tried <- struct{}{} })
		report := func(state string) {
			process.update(func(p *Process) { p.Forwards[i].State = state })
			markTried()
		}
		keepers = append(keepers, func(ctx context.Context) {
			note := func(text string) {
				lifetime.Await(ctx, logging)
				enter.Notes(os.Stderr)("forward " + f.Job + ": " + text)
			}
			f.Keep(ctx, c, note, report)
		})
	}
	stopKeepers := lifetime.Start(ctx, keepers...)
	waiting, cancel := context.WithTimeout(ctx, forwardWait)
	defer cancel()
	for range forwards {
		lifetime.Await(waiting, tried)
	}
	return func() {
		stopKeepers()
		_ = c.Close() // it only closes idle connections
	}, nil
}
