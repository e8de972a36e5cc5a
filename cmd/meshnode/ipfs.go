package main

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/advice"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/progress"
	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/cli/resolve"
	"github.com/meshnode/meshnode/internal/quantity"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func newIPFS(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ipfs",
		Short: "Exchange files with a private IPFS network",
		Long: `Exchange files with a private IPFS network.

A node started with --ipfs-swarm-key joins that network with a separate peer ID and
addresses, and speaks Bitswap with Kubo nodes. They can fetch only what you publish on
this node. There is no DHT: connect the nodes by address, from either side.`,
		Example: `# Join the network of a local Kubo node.
meshnode start --ipfs-swarm-key ~/.ipfs/swarm.key
# Send a folder to Kubo.
meshnode ipfs publish bafybei...
ipfs swarm connect $(meshnode ipfs id --addrs)
ipfs get bafybei...
# Fetch content from Kubo.
meshnode ipfs fetch bafybei... --from /ip4/127.0.0.1/tcp/4001/p2p/12D3KooWKubo`,
	}
	cmd.AddCommand(newIPFSID(a), newIPFSConnect(a), newIPFSPublish(a), newIPFSUnpublish(a), newIPFSList(a), newIPFSFetch(a))
	group(cmd)
	return cmd
}

func newIPFSID(a *app) *cobra.Command {
	var asJSON, addrs bool
	cmd := &cobra.Command{
		Use:   "id",
		Short: "Show this node's IPFS peer ID, addresses and peers",
		Long: `Show this node's IPFS peer ID, addresses and peers.

Pass an address to ipfs swarm connect. The peer ID survives restarts, and so does the port
if you set one with start --ipfs-listen.`,
		Example: "meshnode ipfs id\nipfs swarm connect $(meshnode ipfs id --addrs)",
		Args:    exactly(0, "no arguments"),
		RunE: a.withNode(func(cmd *cobra.Command, _ []string, c *localapi.Client) error {
			st, err := route.IPFS.Call(cmd.Context(), c, route.None{})
			switch {
			case err != nil:
				return err
			case asJSON:
				return render.JSON(cmd.OutOrStdout(), st)
			case addrs:
				_, err := fmt.Fprintln(cmd.OutOrStdout(), strings.Join(st.Addrs, "\n"))
				return err
			}
			rows := [][]string{{"peer ID", st.ID.String()}}
			for _, addr := range st.Addrs {
				rows = append(rows, []string{"address", addr})
			}
			for _, p := range st.Peers {
				rows = append(rows, []string{"connected", p.String()})
			}
			return render.Table(cmd.OutOrStdout(), rows)
		}),
	}
	cmd.Flags().BoolVar(&addrs, "addrs", false, "print only the addresses")
	jsonFlag(cmd, &asJSON)
	return cmd
}

func newIPFSConnect(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "connect ADDRESS...",
		Short: "Connect to IPFS nodes",
		Long: `Connect to IPFS nodes.

Use an address that ipfs id prints. The connection lasts until either side stops or closes
it as idle.`,
		Example: "meshnode ipfs connect /ip4/192.0.2.7/tcp/4001/p2p/12D3KooWKubo",
		Args:    atLeast(1, "addresses"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := checkIPFSAddresses(cmd, args); err != nil {
				return err
			}
			return a.withNode(func(cmd *cobra.Command, args []string, c *localapi.Client) error {
				return eachArg(cmd, args, func(addr string) error { return route.ConnectIPFS.Call(cmd.Context(), c, route.Address{Addr: addr}) })
			})(cmd, args)
		},
	}
}

func checkIPFSAddresses(cmd *cobra.Command, addrs []string) error {
	for _, addr := range addrs {
		if err := node.CheckIPFSAddress(addr); err != nil {
			return clierr.Usage(cmd, err)
		}
	}
	return nil
}

func newIPFSPublish(a *app) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "publish CID...",
		Short: "Let IPFS nodes fetch content from this node",
		Long: `Let IPFS nodes fetch content from this node.

The content is served until meshnode ipfs unpublish, even across restarts. Only this node
serves it, wherever in the mesh its blocks are. Publishing does not keep content: pin it
or give it a path to protect it from garbage collection.`,
		Example: "meshnode ipfs publish bafybei...",
		Args:    atLeast(1, "CIDs"),
		RunE: a.withNode(func(cmd *cobra.Command, args []string, c *localapi.Client) error {
			return eachCID(cmd, args, func(id protocol.CID) error {
				p, err := route.PublishIPFS.Call(cmd.Context(), c, route.Root{CID: id}, nil)
				switch {
				case err != nil:
					return err
				case asJSON:
					return render.JSONLine(cmd.OutOrStdout(), p)
				}
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s: %s, %s\n", p.CID, render.Count(p.Blocks, "block"), quantity.FormatBytes(p.Bytes))
				return err
			})
		}),
	}
	jsonFlag(cmd, &asJSON)
	return cmd
}

func newIPFSUnpublish(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "unpublish CID...",
		Short: "Stop serving content to IPFS nodes",
		Long: `Stop serving content to IPFS nodes.

Nothing is deleted. Blocks that are shared with other published content are still served.`,
		Example: "meshnode ipfs unpublish bafybei...",
		Args:    atLeast(1, "CIDs"),
		RunE: a.withNode(func(cmd *cobra.Command, args []string, c *localapi.Client) error {
			return eachCID(cmd, args, func(id protocol.CID) error { return route.UnpublishIPFS.Call(cmd.Context(), c, route.Root{CID: id}) })
		}),
	}
}

func newIPFSList(a *app) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:     "ls",
		Short:   "List the content published on this node",
		Example: "meshnode ipfs ls --json",
		Args:    exactly(0, "no arguments"),
		RunE: a.withNode(func(cmd *cobra.Command, _ []string, c *localapi.Client) error {
			all, err := route.PublishedIPFS.Call(cmd.Context(), c, route.None{})
			switch {
			case err != nil:
				return err
			case asJSON:
				return render.JSON(cmd.OutOrStdout(), all)
			}
			rows := [][]string{{"CID", "BLOCKS", "SIZE", "SINCE"}}
			for _, p := range all {
				rows = append(rows, []string{p.CID.String(), strconv.Itoa(p.Blocks), quantity.FormatBytes(p.Bytes), p.At.Local().Format(time.DateTime)})
			}
			return render.Table(cmd.OutOrStdout(), rows)
		}),
	}
	jsonFlag(cmd, &asJSON)
	return cmd
}

func newIPFSFetch(a *app) *cobra.Command {
	var o node.IPFSFetch
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "fetch CID",
		Short: "Fetch content from IPFS nodes into the mesh",
		Long: `Fetch content from IPFS nodes into the mesh.

The content is verified and stored as by meshnode add, and its CID and size are printed. A
failed fetch leaves nothing behind. Blocks must have at most 2 MiB and use CIDv1 with
SHA2-256, as produced by ipfs add --cid-version=1.`,
		Example: "meshnode ipfs fetch bafybei... --from /ip4/192.0.2.7/tcp/4001/p2p/12D3KooWKubo",
		Args:    exactly(1, "one CID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			var err error
			if o.CID, err = parseIPFS(args[0]); err != nil {
				return err
			}
			if err := checkIPFSAddresses(cmd, o.From); err != nil {
				return err
			}
			if o.Wait < 0 {
				return clierr.Usage(cmd, fmt.Errorf("--wait must be positive, not %v", o.Wait))
			}
			return a.withNode(func(cmd *cobra.Command, _ []string, c *localapi.Client) error {
				got, err := fetchIPFS(cmd, c, o)
				switch {
				case err != nil:
					return err
				case asJSON:
					return render.JSON(cmd.OutOrStdout(), got)
				}
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s %d\n", got.CID, got.Bytes)
				return err
			})(cmd, args)
		},
	}
	cmd.Flags().StringArrayVar(&o.From, "from", nil, "address of an IPFS node, ending in /p2p/ID, to connect to first; may be repeated")
	cmd.Flags().DurationVar(&o.Wait, "wait", time.Minute, "timeout for each block")
	jsonFlag(cmd, &asJSON)
	return cmd
}

func fetchIPFS(cmd *cobra.Command, c *localapi.Client, o node.IPFSFetch) (node.IPFSFetched, error) {
	show := progress.New(os.Stderr, "fetching")
	defer show.Close()
	return route.FetchIPFS.Call(cmd.Context(), c, o, show.Bytes)
}

// parseIPFS parses a CID that came from an IPFS node.
func parseIPFS(text string) (protocol.CID, error) {
	id, err := resolve.CID(text)
	if errors.Is(err, protocol.ErrCID) {
		return "", clierr.WithHint(err, advice.ForeignContent)
	}
	return id, err
}
