package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strconv"

	"github.com/meshnode/meshnode/internal/server/nodeapi"
	"github.com/meshnode/meshnode/node"
)

// nodeArg marks a process as a node. Its arguments are: NAME node HOME TOKEN SLOTS.
const nodeArg = "node"

// Program runs nodes in copies of this executable, so that they have its Go functions.
type Program struct {
	// Name is the first argument of each copy. A suite uses its own name, so that the bench command
	// passes control to it.
	Name string
	// Config is shared by all nodes. The cluster sets Dir, Join, Slots and Listen.
	Config node.Config
	// Routes, if set, adds routes to the socket of each copy, which a member's client can then call.
	Routes func(*http.ServeMux)
}

// Serve must be called early in main. In a copy that a cluster started, it runs a node until the
// parent process exits, and then exits too. In any other process it returns at once.
func (p *Program) Serve() {
	args := os.Args[1:]
	if len(args) != 5 || args[0] != p.Name || args[1] != nodeArg {
		return
	}
	if err := p.serve(args[2], args[3], args[4]); err != nil {
		fmt.Fprintf(os.Stderr, "node in %s: %v\n", args[2], err)
		os.Exit(1)
	}
	os.Exit(0)
}

func (p *Program) command(home, token string, slots int) (*exec.Cmd, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(self, p.Name, nodeArg, home, token, strconv.Itoa(slots))
	cmd.Stderr = os.Stderr
	// The copy exits when this pipe closes. cmd keeps it open until Wait returns.
	_, err = cmd.StdinPipe()
	return cmd, err
}

func (p *Program) serve(home, token, slots string) error {
	count, err := strconv.Atoi(slots)
	if err != nil {
		return err
	}
	n, err := node.New(p.config(home, token, count))
	if err != nil {
		return err
	}
	var more []func(*http.ServeMux)
	if p.Routes != nil {
		more = append(more, p.Routes)
	}
	server, err := nodeapi.Listen(n, home, nil, more...) // listens before other nodes see this one
	if err != nil {
		return err
	}
	defer server.Close()
	ctx, cancel := context.WithCancel(context.Background())
	go func() { _ = server.Run(ctx) }() // if it fails, so do the parent's requests
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		cancel()
	}()
	if err := n.Run(ctx); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

func (p *Program) config(home, token string, slots int) node.Config {
	cfg := p.Config
	cfg.Dir, cfg.Join, cfg.Slots, cfg.Listen = home, token, slots, []string{loopbackAddr}
	return cfg
}
