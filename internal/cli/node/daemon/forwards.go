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

// probeForwards fails if the local port of a forward is not available. A forward opens it only while its job runs.
func (p *preparation) probeForwards() error {
	for _, text := range p.options.Forwards {
		f, err := enter.ParseStanding(text)
		if err != nil {
			return err
		}
		ln, err := net.Listen("tcp", f.Ports.Local)
		if p.own.explains(err, f.Ports.Local) {
			continue
		} else if err != nil {
			return cause.WithHint(fmt.Errorf("--forward %s: %w", text, err),
				"choose another local port in --forward, or under forward in config.yaml")
		}
		_ = ln.Close() // it has only shown that the port is available
	}
	return nil
}

// keepForwards keeps o.Forwards open until stop is called, and records their states in process. It is a client
// of the node, like meshnode forward. It returns when each has been tried once. Their notes wait until logging
// is closed, so that they reach the node's log.
func (o *Options) keepForwards(ctx context.Context, c *localapi.Client, process *processLock, logging <-chan struct{}) (stop func()) {
	var keepers []func(context.Context)
	tried := make(chan struct{}, len(o.Forwards))
	for i, text := range o.Forwards {
		f, _ := enter.ParseStanding(text) // probeForwards has parsed it
		process.update(func(p *Process) { p.Forwards = append(p.Forwards, Forward{text, "looking for the job"}) })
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
	for range o.Forwards {
		lifetime.Await(waiting, tried)
	}
	return stopKeepers
}
