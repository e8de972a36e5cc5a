package testmesh

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/nodeapi"
	"github.com/meshnode/meshnode/testnet"
)

// Run runs a testnet and the local API of its first node until ctx is done or the time is
// up. Neither is an error.
func Run(ctx context.Context, home config.Home, o *Options, out io.Writer) (err error) {
	dir, err := home.Path()
	if err != nil {
		return err
	}
	if o.Length > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, o.Length)
		defer cancel()
	}
	defer testnet.SpareGC(o.Nodes)()
	began := time.Now()
	scratch, err := os.MkdirTemp("", "meshnode-testnet-")
	if err != nil {
		return fmt.Errorf("creating a temporary directory: %w", err)
	}
	defer os.RemoveAll(scratch)
	cfg := o.config()
	cfg.Dir = filepath.Join(scratch, "nodes")
	net, err := testnet.Start(ctx, cfg)
	if err != nil && errors.Is(ctx.Err(), context.Canceled) {
		return nil // Ctrl-C is the usual way to stop, and each node would report it
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, net.Close()) }()
	n := net.Node(0)
	server, err := nodeapi.Listen(n, dir, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	defer server.Close()
	if !o.JSON {
		fmt.Fprintf(out, "%s up and connected after %s\n", quantity.Count(o.Nodes, "node"), render.Duration(time.Since(began)))
		fmt.Fprintf(out, "talk to the first one with:  %s peer ls\nstop with Ctrl-C\n", home.Command())
	}
	tell := o.newEventPrinter(net, began, out)
	err = alongside(ctx, server.Run, func(ctx context.Context) { _ = net.Play(ctx, o.Plan()) }, tell.run)
	return errors.Join(err, tell.states())
}

// alongside runs others for as long as first runs. It returns first's error unless ctx is done.
func alongside(ctx context.Context, first func(context.Context) error, others ...func(context.Context)) error {
	stop := lifetime.Start(ctx, others...)
	err := first(ctx)
	stop()
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// eventPrinter prints a testnet's events.
type eventPrinter struct {
	net   *testnet.Net
	began time.Time
	json  bool
	out   io.Writer
	next  int
	seen  map[testnet.EventKind]int
}

// newEventPrinter returns a printer that skips the events of the mesh's formation.
func (o *Options) newEventPrinter(net *testnet.Net, began time.Time, out io.Writer) *eventPrinter {
	_, next := net.Events(0)
	return &eventPrinter{net: net, began: began, json: o.JSON, out: out, next: next, seen: map[testnet.EventKind]int{}}
}

// run prints events until ctx is done.
func (t *eventPrinter) run(ctx context.Context) {
	for {
		t.catchUp()
		select {
		case <-t.net.More(t.next):
		case <-ctx.Done():
			t.catchUp()
			return
		}
	}
}

// catchUp prints the new events. Text output omits membership observations, because every node
// observes each failure.
func (t *eventPrinter) catchUp() {
	list, next := t.net.Events(t.next)
	t.next = next
	for _, e := range list {
		t.seen[e.Kind]++
		switch {
		case t.json:
			_ = render.JSONLine(t.out, e)
		case !e.Kind.Sight():
			fmt.Fprintf(t.out, "%10s  %s\n", render.Duration(e.At.Sub(t.began)), e)
		}
	}
}

// states prints every node's state if the output is JSON.
func (t *eventPrinter) states() error {
	if !t.json {
		return nil
	}
	for _, s := range t.net.States() {
		if err := render.JSONLine(t.out, s); err != nil {
			return err
		}
	}
	return nil
}
