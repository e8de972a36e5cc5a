package main

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"sync"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/ui/advice"
	"github.com/meshnode/meshnode/internal/cli/ui/dashboard"
	"github.com/meshnode/meshnode/internal/server/loopback"
	"github.com/meshnode/meshnode/internal/server/webui"
)

func newUI(a *app) *cobra.Command {
	var listen string
	var quiet, readOnly bool
	cmd := a.define(command{
		use:   "ui",
		short: "Open the mesh's dashboard in a browser",
		details: `The page shows nodes and jobs, with their logs, errors, ports and use of CPU, memory and GPUs,
until Ctrl-C. Unless you pass --read-only, it also shows files, and can run, cancel and retry jobs.
See docs/reference/monitoring.md.

It is served on loopback and opens only with the printed link; anyone who has the link has the
same access as you.`,
		example: "meshnode ui\n# From another machine, forward the port and open the printed link.\n" +
			"ssh -L 8082:127.0.0.1:8082 MACHINE meshnode ui --no-browser --listen 127.0.0.1:8082",
		run: func(x *invocation) error {
			ln, err := loopback.Listen(listen)
			if errors.Is(err, loopback.ErrAddress) {
				return x.usagef("--listen: %w", err)
			} else if err != nil {
				return advice.Listen(err, "--listen", "or omit the flag to use any free port")
			}
			defer ln.Close()
			if err := x.connect(); err != nil {
				return err
			}
			if _, err := x.node.Status(x.ctx); err != nil {
				return err
			}
			return runUI(x, dashboard.NewNode(x.node, x.Home, readOnly), ln, !quiet)
		},
	})
	cmd.Flags().StringVar(&listen, "listen", "127.0.0.1:0", "loopback address to serve on; port 0 picks a free port")
	cmd.Flags().BoolVar(&readOnly, "read-only", false, "do not let the page show files or change anything")
	cmd.Flags().BoolVar(&quiet, "no-browser", false, "only print the link")
	return cmd
}

// runUI serves the page until the command is interrupted.
func runUI(x *invocation, n webui.Node, ln net.Listener, open bool) error {
	pass := webui.NewPass()
	fmt.Fprintf(x.out, "%s\nserving the page until Ctrl-C\n", pass.Link(ln.Addr()))
	var opening sync.WaitGroup
	defer opening.Wait()
	if open {
		opening.Go(func() {
			if err := dashboard.OpenBrowser(x.ctx, pass.LinkOnce(ln.Addr())); err != nil {
				fmt.Fprintf(x.stderr, "could not open a browser: %v\n", err)
			}
		})
	}
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	return webui.Serve(x.ctx, ln, n, pass, log)
}
