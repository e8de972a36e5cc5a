package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/args/resolve"
	"github.com/meshnode/meshnode/internal/cli/ui/advice"
	"github.com/meshnode/meshnode/internal/cli/ui/progress"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func newIPFS(a *app) *cobra.Command {
	return a.define(command{
		use:   "ipfs",
		short: "Exchange files with a private IPFS network",
		details: `A node started with --ipfs-swarm-key joins that network with a separate peer ID and
addresses, and speaks Bitswap with Kubo nodes. They can fetch only what you publish on
this node. There is no DHT: connect the nodes by address, from either side.`,
		example: `# Join the network of a local Kubo node.
meshnode start --ipfs-swarm-key ~/.ipfs/swarm.key
# Send a folder to Kubo.
meshnode ipfs publish bafybei...
ipfs swarm connect $(meshnode ipfs id --addrs)
ipfs get bafybei...
# Fetch content from Kubo.
meshnode ipfs fetch bafybei... --from /ip4/127.0.0.1/tcp/4001/p2p/12D3KooWKubo`,
		subcommands: []*cobra.Command{
			newIPFSID(a), newIPFSConnect(a), newIPFSPublish(a), newIPFSUnpublish(a), newIPFSList(a), newIPFSFetch(a),
		},
	})
}

func newIPFSID(a *app) *cobra.Command {
	var addrs bool
	cmd := a.define(command{
		use:   "id",
		short: "Show this node's IPFS peer ID, addresses and peers",
		details: `Pass an address to ipfs swarm connect. The peer ID survives restarts, and so does the port
if you set one with start --ipfs-listen.`,
		example: "meshnode ipfs id\nipfs swarm connect $(meshnode ipfs id --addrs)",
		json:    true,
		onNode: func(x *invocation) error {
			st, err := route.IPFS.Call(x.ctx, x.node, route.None{})
			if err != nil || x.json {
				return x.printJSON(st, err)
			}
			if addrs {
				return x.println(strings.Join(st.Addrs, "\n"))
			}
			rows := render.Facts{{"peer ID", st.ID.String()}}
			rows.Add("address", st.Addrs...)
			rows.Add("connected", render.Map(st.Peers, peer.ID.String)...)
			return x.table(rows)
		},
	})
	cmd.Flags().BoolVar(&addrs, "addrs", false, "print only the addresses")
	return cmd
}

func newIPFSConnect(a *app) *cobra.Command {
	return a.define(command{
		use:   "connect ADDRESS...",
		short: "Connect to IPFS nodes",
		details: `Use an address that ipfs id prints. The connection lasts until either side stops or closes
it as idle.`,
		example: "meshnode ipfs connect /ip4/192.0.2.7/tcp/4001/p2p/12D3KooWKubo",
		args:    atLeast(1, "addresses"),
		check:   func(x *invocation) error { return checkEach(x.args, node.CheckIPFSAddress) },
		onNode: func(x *invocation) error {
			return eachArg(x, x.args, func(addr string) error { return route.ConnectIPFS.Call(x.ctx, x.node, route.Address{Addr: addr}) })
		},
	})
}

func newIPFSPublish(a *app) *cobra.Command {
	return a.define(command{
		use:   "publish CID...",
		short: "Let IPFS nodes fetch content from this node",
		details: `The content is served until meshnode ipfs unpublish, even across restarts. Only this node
serves it, wherever in the mesh its blocks are. Publishing does not keep content: pin it
or give it a path to protect it from garbage collection.`,
		example: "meshnode ipfs publish bafybei...",
		args:    atLeast(1, "CIDs"),
		json:    true,
		onNode: func(x *invocation) error {
			return eachCID(x, x.args, func(id protocol.CID) error {
				p, err := route.PublishIPFS.Call(x.ctx, x.node, route.Root{CID: id}, nil)
				switch {
				case err != nil:
					return err
				case x.json:
					return render.JSONLine(x.out, p)
				}
				return x.printf("%s: %s, %s\n", p.CID, quantity.Count(p.Blocks, "block"), quantity.FormatBytes(p.Bytes))
			})
		},
	})
}

func newIPFSUnpublish(a *app) *cobra.Command {
	return a.define(command{
		use:     "unpublish CID...",
		short:   "Stop serving content to IPFS nodes",
		details: `Nothing is deleted. Blocks that are shared with other published content are still served.`,
		example: "meshnode ipfs unpublish bafybei...",
		args:    atLeast(1, "CIDs"),
		onNode: func(x *invocation) error {
			return eachCID(x, x.args, func(id protocol.CID) error { return route.UnpublishIPFS.Call(x.ctx, x.node, route.Root{CID: id}) })
		},
	})
}

func newIPFSList(a *app) *cobra.Command {
	return a.define(command{
		use:     "ls",
		short:   "List the content published on this node",
		example: "meshnode ipfs ls --json",
		json:    true,
		onNode: func(x *invocation) error {
			all, err := route.PublishedIPFS.Call(x.ctx, x.node, route.None{})
			if err != nil || x.json {
				return x.printJSON(all, err)
			}
			rows := [][]string{{"CID", "BLOCKS", "SIZE", "SINCE"}}
			for _, p := range all {
				rows = append(rows, []string{p.CID.String(), strconv.Itoa(p.Blocks), quantity.FormatBytes(p.Bytes), p.At.Local().Format(time.DateTime)})
			}
			return x.table(rows)
		},
	})
}

func newIPFSFetch(a *app) *cobra.Command {
	var o node.IPFSFetch
	cmd := a.define(command{
		use:   "fetch CID",
		short: "Fetch content from IPFS nodes into the mesh",
		details: `The content is verified and stored as by meshnode add, and its CID and size are printed. A
failed fetch leaves nothing behind. Blocks must have at most 2 MiB and use CIDv1 with
SHA2-256, as produced by ipfs add --cid-version=1.`,
		example: "meshnode ipfs fetch bafybei... --from /ip4/192.0.2.7/tcp/4001/p2p/12D3KooWKubo",
		args:    exactly(1, "one CID"),
		json:    true,
		run: func(x *invocation) (err error) {
			if o.CID, err = resolve.CID(x.args[0]); errors.Is(err, protocol.ErrCID) {
				return cause.WithHint(err, advice.ForeignContent)
			} else if err != nil {
				return err
			}
			if o.Wait < 0 {
				err = fmt.Errorf("--wait must be positive, not %v", o.Wait)
			}
			return x.usage(cmp.Or(checkEach(o.From, node.CheckIPFSAddress), err))
		},
		onNode: func(x *invocation) error {
			show := progress.New(os.Stderr, "fetching")
			got, err := route.FetchIPFS.Call(x.ctx, x.node, o, show.Bytes)
			show.Close()
			if err != nil || x.json {
				return x.printJSON(got, err)
			}
			return x.println(got.CID, got.Bytes)
		},
	})
	cmd.Flags().StringArrayVar(&o.From, "from", nil, "address of an IPFS node, ending in /p2p/ID, to connect to first; may be repeated")
	cmd.Flags().DurationVar(&o.Wait, "wait", time.Minute, "timeout for each block")
	return cmd
}
