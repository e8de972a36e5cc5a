package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
)

func newPeer(a *app) *cobra.Command {
	return a.define(command{
		use:         "peer",
		short:       "List the nodes of the mesh, or connect to one that has moved",
		example:     "meshnode peer ls\nmeshnode peer add /ip4/192.0.2.7/tcp/4001/p2p/12D3KooWMember",
		subcommands: []*cobra.Command{newPeerList(a), newPeerAdd(a)},
	})
}

func newPeerList(a *app) *cobra.Command {
	var wide bool
	cmd := a.define(command{
		use:     "ls",
		aliases: []string{"list"},
		short:   "List nodes and their load",
		details: `The local node is marked with *. STATE is alive, suspect, dead, left, or away (offline for
over ten minutes, or since this node started). BUSY shows running tasks over slots,
as in 3/4, and QUEUED the tasks that wait on the node.
EXEC shows how native commands run: sandbox, sandbox+net (with the network on request),
full (--allow-exec) or no. It is yes if that is unknown, as it may be in other regions.
PERSON, REGION, PORTABLE and LABELS appear only when in use.

LINK shows whether the connection is direct, relayed by a member or through a proxy, or why
it is missing. It appears with --wide, and whenever some link is not direct.`,
		example: "meshnode peer ls\nmeshnode peer ls --wide\nmeshnode peer ls --json | jq -r '.[] | select(.state == \"alive\") | .name'",
		json:    true,
		onNode: func(x *invocation) error {
			peers, silent, err := x.node.AllPeers(x.ctx)
			if err != nil {
				return err
			}
			if len(silent) > 0 {
				fmt.Fprintf(x.stderr, "these regions did not answer and are not listed: %s\n", strings.Join(silent, ", "))
			}
			if x.json {
				return render.JSON(x.out, render.PeersForJSON(peers))
			}
			if err := x.table(peerRows(peers, wide, render.IsTerminal(os.Stdout))); err != nil {
				return err
			}
			if who := reconnectHint(peers); who != "" {
				fmt.Fprintln(x.stderr, "hint: "+who+", or they have moved; to reconnect one, "+
					"take an address from meshnode status on that machine and run here: "+x.Command()+" peer add ADDRESS")
			}
			return nil
		},
	})
	cmd.Flags().BoolVar(&wide, "wide", false, "also show links, program kinds, free memory and disk, and addresses")
	return cmd
}

// reconnectHint describes the members that may need to be reconnected by hand, or returns "". A recent
// failure is no reason to suggest that while other members are online.
func reconnectHint(peers []node.Peer) string {
	switch {
	case len(peers) > 1 && !slices.ContainsFunc(peers, func(p node.Peer) bool { return !p.Self && !render.Offline(p) }):
		return "all other members are offline"
	case slices.ContainsFunc(peers, func(p node.Peer) bool { return p.State == node.Away }):
		return "members that are away may be switched off"
	}
	return ""
}

// peerColumn is a column of peer ls.
type peerColumn struct {
	head string
	cell func(node.Peer) string
}

// peerColumns returns the columns to show. The default set fits in 100 characters.
func peerColumns(labelled, wide bool) []peerColumn {
	columns := []peerColumn{
		{"NAME", render.PeerName},
		{"PEER", func(p node.Peer) string { return render.ShortID(p.ID) }},
		{"STATE", render.PeerState},
		{"LOAD", render.IfOnline(func(p node.Peer) string { return fmt.Sprintf("%d+%d/%d", p.Running, p.Queued, p.Slots) })},
		{"LATENCY", render.IfOnline(render.Latency)},
		{"STORES", render.IfOnline(stores)},
		{"VERSION", func(p node.Peer) string { return render.OrDash(p.Version) }},
		{"EXEC", render.IfOnline(render.ExecMode)},
	}
	if wide {
		columns = append(columns,
			peerColumn{"RUNS", render.IfOnline(func(p node.Peer) string { return render.OrDash(render.Join(p.Kinds, ",")) })},
			peerColumn{"FREE MEMORY", render.IfOnline(freeMemory)},
			peerColumn{"FREE DISK", render.IfOnline(render.FreeDisk)},
			peerColumn{"ADDRESS", address})
	}
	if labelled {
		columns = append(columns, peerColumn{"LABELS", func(p node.Peer) string { return render.OrDash(strings.Join(p.Labels, ",")) }})
	}
	return columns
}

// peerRows returns the table of peer ls. For people it splits the column LOAD, on which scripts may rely.
func peerRows(peers []node.Peer, wide, forPeople bool) [][]string {
	labelled := slices.ContainsFunc(peers, func(p node.Peer) bool { return len(p.Labels) > 0 })
	columns := peerColumns(labelled, wide)
	if wide && slices.ContainsFunc(peers, func(p node.Peer) bool { return len(p.Platform) > 0 }) {
		columns = append(columns, peerColumn{"PLATFORM", func(p node.Peer) string { return render.OrDash(strings.Join(p.Platform, ",")) }})
	}
	if wide || slices.ContainsFunc(peers, render.UnusualLink) {
		columns = slices.Insert(columns, 5, peerColumn{"LINK", func(p node.Peer) string { return render.Link(p, peers) }})
	}
	if slices.ContainsFunc(peers, func(p node.Peer) bool { return len(p.GPUs)+len(p.Resources) > 0 }) {
		columns = slices.Insert(columns, 4, peerColumn{"RESOURCES", resourceUse})
	}
	if slices.ContainsFunc(peers, func(p node.Peer) bool { return p.Portable }) {
		columns = slices.Insert(columns, 3, peerColumn{"PORTABLE", portability})
	}
	if slices.ContainsFunc(peers, func(p node.Peer) bool { return p.Region != peers[0].Region }) {
		columns = slices.Insert(columns, 2, peerColumn{"REGION", func(p node.Peer) string { return render.OrDash(p.Region) }})
	}
	if slices.ContainsFunc(peers, func(p node.Peer) bool { return p.Person != "" }) {
		columns = slices.Insert(columns, 2, peerColumn{"PERSON", func(p node.Peer) string { return render.OrDash(p.Person) }})
	}
	if forPeople {
		at := slices.IndexFunc(columns, func(c peerColumn) bool { return c.head == "LOAD" })
		columns = slices.Replace(columns, at, at+1,
			peerColumn{"BUSY", render.IfOnline(func(p node.Peer) string { return fmt.Sprintf("%d/%d", p.Running, p.Slots) })},
			peerColumn{"QUEUED", render.IfOnline(func(p node.Peer) string { return strconv.Itoa(p.Queued) })})
	}

	rows := make([][]string, 1+len(peers))
	for _, c := range columns {
		rows[0] = append(rows[0], c.head)
		for i, p := range peers {
			rows[i+1] = append(rows[i+1], c.cell(p))
		}
	}
	return rows
}

func portability(p node.Peer) string {
	if p.Portable {
		return "yes"
	}
	return "no"
}

func freeMemory(p node.Peer) string {
	if render.NoLoadReport(p) {
		return "-"
	}
	return quantity.FormatBytes(p.FreeMemory) + " of " + quantity.FormatBytes(p.Memory)
}

func stores(p node.Peer) string {
	if p.Blocks == 0 {
		return "-"
	}
	return quantity.Count(int(p.Blocks), "block") + ", " + quantity.FormatBytes(p.Bytes)
}

func address(p node.Peer) string {
	if len(p.Addrs) == 0 {
		return "-"
	}
	return p.Addrs[0]
}

// resourceUse shows how much of a member's GPUs and named resources is reserved, as in gpu=1/2.
func resourceUse(p node.Peer) string {
	var parts []string
	if len(p.GPUs) > 0 {
		parts = append(parts, "gpu="+render.GPUs(p))
	}
	for _, r := range p.Resources {
		parts = append(parts, fmt.Sprintf("%s=%d/%d", termtext.Printable(r.Name), r.Used, r.Total))
	}
	return render.OrDash(strings.Join(parts, ","))
}

func newPeerAdd(a *app) *cobra.Command {
	return a.define(command{
		use:   "add ADDRESS...",
		short: "Connect to members at new addresses, or to a node that waits to join",
		details: `Use an address that meshnode status prints on the other machine. This node remembers it.
Members find each other as long as one keeps its address; if all have moved, adding one
reconnects the rest.

A new node that cannot reach any member prints this command. It is admitted only if it was
started with a valid token (meshnode invite).`,
		example: "meshnode peer add /ip4/192.0.2.7/tcp/4001/p2p/12D3KooWMember",
		args:    atLeast(1, "ADDRESS"),
		onNode: func(x *invocation) error {
			reached, errs := meet(x.ctx, x.node, x.args)
			if reached == 0 {
				return errors.Join(errs...)
			}
			for _, err := range errs {
				fmt.Fprintf(x.stderr, "meshnode: %v\n", err)
			}
			return x.printf("reached %s; list the nodes with: %s peer ls\n", quantity.Count(reached, "member"), x.Command())
		},
	})
}

// maxMeetings bounds the addresses that meet dials at once. Each silent one takes seconds.
const maxMeetings = 16

// meet makes the node dial the addresses. It returns how many members it reached, and the distinct
// errors for the others. One working address of a member is enough.
func meet(ctx context.Context, c *localapi.Client, addrs []string) (reached int, errs []error) {
	results := make([]error, len(addrs))
	fanout.Each(maxMeetings, addrs, func(i int, addr string) {
		results[i] = route.Meet.Call(ctx, c, route.Address{Addr: addr})
	})
	members := map[string]bool{} // by ID, which ends an address
	for i, err := range results {
		if err == nil {
			members[path.Base(addrs[i])] = true
		}
	}
	for i, err := range results {
		if members[path.Base(addrs[i])] {
			continue
		}
		if !slices.ContainsFunc(errs, func(listed error) bool { return listed.Error() == err.Error() }) {
			errs = append(errs, err)
		}
	}
	return len(members), errs
}
