package daemon

import (
	"context"
	"fmt"
	"net"
	"os"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/jobs/enter"
	"github.com/meshnode/meshnode/internal/server/localapi"
)

// CheckForward returns an error if text is no valid element of Options.Forwards.
func CheckForward(text string) error {
	_, err := enter.ParseStanding(text)
	return err
}

// keepForwards keeps o.Forwards open until stop is called. It is a client of the node, like meshnode forward.
// It fails if one of the local ports is not available.
func (o *Options) keepForwards(ctx context.Context) (stop func(), err error) {
	if len(o.Forwards) == 0 {
		return func() {}, nil
	}
	var forwards []enter.Standing
	for _, text := range o.Forwards {
		f, err := enter.ParseStanding(text)
		if err != nil {
			return nil, err
		}
		ln, err := net.Listen("tcp", f.Ports.Local)
		if err != nil {
			return nil, clierr.WithHint(fmt.Errorf("--forward %s: %w", text, err), "choose another local port")
		}
		_ = ln.Close() // it has only shown that the port is available
		forwards = append(forwards, f)
	}
	c, err := localapi.Dial(o.Config.Dir)
	if err != nil {
		return nil, err
	}
	var keepers []func(context.Context)
	for _, f := range forwards {
		note := func(text string) { enter.Notes(os.Stderr)("forward " + f.Job + ": " + text) }
		keepers = append(keepers, func(ctx context.Context) { f.Keep(ctx, c, note) })
	}
	stopKeepers := lifetime.Start(ctx, keepers...)
	return func() {
		stopKeepers()
		_ = c.Close() // it only closes idle connections
	}, nil
}
