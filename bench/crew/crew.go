// Package crew has a program that measures be a mesh by itself: its process is the first
// node, and it starts itself again for each of the others.
//
// Enter it through [Serve], at the beginning of main, and [Start]. A Crew belongs to one
// goroutine.
package crew

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"time"

	"github.com/meshnode/meshnode/bench/figures"
	"github.com/meshnode/meshnode/node"
)

// allMet bounds how long nodes take to know each other.
const allMet = time.Minute

// Crew is a mesh of this process's node and others, each a process.
type Crew struct {
	Node *node.Node // this process's

	stop   context.CancelFunc
	ran    chan error // what running Node gave
	others []*Process
	next   int // of the others, to be killed
}

// Start starts so many nodes, this process's counted, with folders in dir. They are what base
// says, but for their folder, token, slots and address. It returns when they know each other;
// the caller ends them.
func Start(ctx context.Context, base node.Config, dir string, nodes, slots int) (*Crew, error) {
	n, err := node.New(configOf(base, filepath.Join(dir, "0"), "", slots))
	if err != nil {
		return nil, err
	}
	run, stop := context.WithCancel(context.WithoutCancel(ctx))
	c := &Crew{Node: n, stop: stop, ran: make(chan error, 1)}
	go func() { c.ran <- n.Run(run) }()
	if err := c.gather(ctx, dir, nodes, slots); err != nil {
		return nil, errors.Join(err, c.End())
	}
	return c, nil
}

func (c *Crew) gather(ctx context.Context, dir string, nodes, slots int) error {
	select {
	case <-c.Node.Ready():
	case err := <-c.ran:
		c.ran <- nil // for End
		return fmt.Errorf("the first node ended at once: %w", err)
	}
	for i := 1; i < nodes; i++ {
		token, err := c.Node.Invite(node.InviteOptions{})
		if err != nil {
			return err
		}
		p := &Process{home: filepath.Join(dir, strconv.Itoa(i)), slots: slots}
		if err := p.launch(token); err != nil {
			return err
		}
		c.others = append(c.others, p)
	}
	return Meet(ctx, c.Node, nodes)
}

// End kills the other nodes, and ends this process's in order.
func (c *Crew) End() error {
	for _, p := range c.others {
		p.kill()
	}
	c.stop()
	return <-c.ran
}

// Statuses are the accounts that all nodes give of themselves.
func (c *Crew) Statuses(ctx context.Context) ([]node.Status, error) {
	all := []node.Status{c.Node.Status()}
	for _, p := range c.others {
		st, err := p.status(ctx)
		if err != nil {
			return nil, err
		}
		all = append(all, st)
	}
	return all, nil
}

// OthersProcessor is how many seconds of a processor the other processes have used.
func (c *Crew) OthersProcessor() float64 {
	sum := 0.0
	for _, p := range c.others {
		sum += figures.ProcessorOf(p.cmd.Process.Pid)
	}
	return sum
}

// KillOne kills one of the others, in turn, and returns it.
func (c *Crew) KillOne() *Process {
	p := c.others[c.next%len(c.others)]
	c.next++
	p.kill()
	return p
}

// Meet waits until so many nodes are alive to n, itself counted.
func Meet(ctx context.Context, n *node.Node, nodes int) error {
	ctx, cancel := context.WithTimeout(ctx, allMet)
	defer cancel()
	for {
		alive := 0
		for _, p := range n.Peers() {
			if p.State == node.Alive {
				alive++
			}
		}
		if alive == nodes {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%d of %d nodes live", alive, nodes)
		case <-time.After(50 * time.Millisecond):
		}
	}
}
