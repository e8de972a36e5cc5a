package testmesh

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/testnet"
)

// Simulate runs a testnet in virtual time and prints what happened.
func Simulate(ctx context.Context, o *Options, out io.Writer) error {
	began := time.Now() // in real time
	defer testnet.SpareGC(o.Nodes)()
	verdict := ""
	err := testnet.InVirtualTime(func() (err error) {
		verdict, err = o.simulateVirtual(ctx.Err, out)
		return err
	})
	if err == nil && !o.JSON {
		fmt.Fprintf(out, "%s of %s took %s\n", render.Duration(o.Length), quantity.Count(o.Nodes, "node"), render.Duration(time.Since(began)))
	}
	if verdict != "" && !o.JSON {
		fmt.Fprintln(out, verdict)
	}
	return err
}

// pollInterval is how often, in virtual time, a simulation polls for an interruption. It must not
// block on anything outside the simulation.
const pollInterval = time.Second

func (o *Options) simulateVirtual(interrupted func() error, out io.Writer) (verdict string, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	began := time.Now()
	cfg := o.config()
	cfg.Simulated = true
	net, err := testnet.Start(ctx, cfg)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, net.Close()) }()
	if !o.JSON {
		fmt.Fprintf(out, "%s connected after %s; all times are virtual\n", quantity.Count(o.Nodes, "node"), render.Duration(time.Since(began)))
	}
	tell := o.newEventPrinter(net, began, out)
	wait := func(ctx context.Context) error {
		for end := time.Now().Add(o.Length); time.Now().Before(end) && interrupted() == nil; {
			time.Sleep(min(pollInterval, time.Until(end)))
		}
		return nil
	}
	if err := alongside(ctx, wait, func(ctx context.Context) { _ = net.Play(ctx, o.Plan()) }, tell.run); err != nil {
		return "", err
	}
	printErr := tell.states()
	verdict, err = o.summary(ctx, tell)
	return verdict, errors.Join(interrupted(), printErr, err)
}

// summary prints the counts of membership observations and waits for the nodes to converge.
func (o *Options) summary(ctx context.Context, t *eventPrinter) (verdict string, err error) {
	if !o.JSON {
		fmt.Fprintf(t.out, "nodes saw others suspect %s, dead %s, and alive again %s\n",
			quantity.Count(t.seen[testnet.SawSuspect], "time"), quantity.Count(t.seen[testnet.SawDead], "time"), quantity.Count(t.seen[testnet.SawAlive], "time"))
	}
	ctx, cancel := context.WithTimeout(ctx, convergeTimeout)
	defer cancel()
	ended := time.Now()
	if err := t.net.Converge(ctx); err != nil {
		return "", fmt.Errorf("verdict: the mesh has not converged %s after the end: %w", render.Duration(convergeTimeout), err)
	}
	return o.verdict(len(t.net.Alive()), time.Since(ended)), nil
}

// convergeTimeout is how long the nodes may take to agree on membership after a simulation.
const convergeTimeout = time.Minute

// verdict states exactly what a successful simulation has shown.
func (o *Options) verdict(alive int, after time.Duration) string {
	when := "at the end"
	if after >= time.Second {
		when = render.Duration(after) + " after the end"
	}
	text := fmt.Sprintf("verdict: the mesh converged %s: each of the %d running nodes knows the live nodes of its region", when, alive)
	if o.Regions > 1 {
		text += " and the number of live nodes in the other regions"
	}
	if alive < o.Nodes {
		text += fmt.Sprintf("; %d did not restart", o.Nodes-alive)
	}
	return text + "; no job ran, so results were not tested"
}
