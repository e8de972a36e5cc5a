package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

func newPeerAdd(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "add ADDRESS...",
		Short: "Connect to members at new addresses",
		Long: `Connect to members at new addresses.

Use an address that meshnode status prints on the other machine. Members find each other
as long as one keeps its address; if all have moved, adding one reconnects the rest. This
does not admit new nodes, which need a token (meshnode invite).`,
		Example: "meshnode peer add /ip4/192.0.2.7/tcp/4001/p2p/12D3KooWMember",
		Args:    atLeast(1, "ADDRESS"),
		RunE: a.withNode(func(cmd *cobra.Command, addrs []string, c *localapi.Client) error {
			var errs []error
			for _, addr := range addrs {
				if err := route.Meet.Call(cmd.Context(), c, route.Address{Addr: addr}); err != nil {
					errs = append(errs, err)
				}
			}
			if len(errs) == len(addrs) {
				return errors.Join(errs...)
			}
			for _, err := range errs {
				fmt.Fprintf(cmd.ErrOrStderr(), "meshnode: %v\n", err)
			}
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "reached %s; list the nodes with: %s peer ls\n", render.Count(len(addrs)-len(errs), "member"), a.Command())
			return err
		}),
	}
}
