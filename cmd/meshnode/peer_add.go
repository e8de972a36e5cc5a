package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

func newPeerAdd(a *app) *cobra.Command {
	return a.define(command{
		use:   "add ADDRESS...",
		short: "Connect to members at new addresses",
		details: `Use an address that meshnode status prints on the other machine. Members find each other
as long as one keeps its address; if all have moved, adding one reconnects the rest. This
does not admit new nodes, which need a token (meshnode invite).`,
		example: "meshnode peer add /ip4/192.0.2.7/tcp/4001/p2p/12D3KooWMember",
		args:    atLeast(1, "ADDRESS"),
		onNode: func(x *invocation) error {
			var errs []error
			for _, addr := range x.args {
				if err := route.Meet.Call(x.ctx, x.node, route.Address{Addr: addr}); err != nil {
					errs = append(errs, err)
				}
			}
			if len(errs) == len(x.args) {
				return errors.Join(errs...)
			}
			for _, err := range errs {
				fmt.Fprintf(x.stderr, "meshnode: %v\n", err)
			}
			return x.printf("reached %s; list the nodes with: %s peer ls\n", render.Count(len(x.args)-len(errs), "member"), x.Command())
		},
	})
}
