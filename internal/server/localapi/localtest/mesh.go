package localtest

import (
	"context"
	"net/http"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

func (n *Node) handleMesh(mux *http.ServeMux) {
	answer(n, mux, route.Status, "Status", func(route.None) api.Status { return n.State })
	answer(n, mux, route.Peers, "Peers", func(route.None) []api.Peer { return n.Members })
	answer(n, mux, route.AllPeers, "Peers", func(route.None) route.PeersReply { return route.PeersReply{Peers: n.Members} })
	answer(n, mux, route.Activity, "Activity", func(route.None) api.Activity {
		return api.Activity{Pools: []api.Pool{}, Usage: []api.Usage{}}
	})
	answer(n, mux, route.Checkup, "Checkup", func(route.None) []api.Finding { return n.Found })
	answer(n, mux, route.Exposure, "Exposure", func(route.None) api.Exposure { return n.Exposed })
	answer(n, mux, route.Short, "Short", func(route.None) api.Short { return n.Lacking })
	answer(n, mux, route.Members, "Members", func(route.None) []api.Admission { return n.admitted() })
	answer(n, mux, route.RemoveMember, "RemoveMember", func(q route.Removal) api.Removed {
		got := api.Removed{Told: 1, Live: 2, LetIn: []peer.ID{}}
		for _, m := range n.admitted() {
			if m.InvitedBy == q.ID {
				got.LetIn = append(got.LetIn, m.ID)
			}
		}
		return got
	})
	answer(n, mux, route.Invite, "Invite", func(o api.InviteOptions) route.InviteReply {
		record(n, &n.invites, o)
		return route.InviteReply{Token: n.Token}
	})
	answer(n, mux, route.Invitations, "Invitations", func(route.None) []api.Invitation {
		id, made := n.State.ID, time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)
		return []api.Invitation{{ID: id, Roles: []string{"work"}, Nodes: 5, Joined: []peer.ID{id}, Made: made, Until: made.Add(time.Hour)}}
	})
	answer(n, mux, route.Revoke, "Revoke", func(route.Removal) api.Removed { return api.Removed{Told: 2, Live: 2, LetIn: []peer.ID{}} })
	act(n, mux, route.Meet, "Meet", nil)
	act(n, mux, route.Undrain, "Undrain", nil)
	act(n, mux, route.Pause, "Pause", nil)
	act(n, mux, route.Resume, "Resume", nil)
	route.Drain.Handle(mux, n.drain)

	answer(n, mux, route.IPFS, "IPFS", func(route.None) api.IPFSStatus { return api.IPFSStatus{ID: n.State.ID, Addrs: n.State.Addrs} })
	answer(n, mux, route.PublishedIPFS, "PublishedIPFS", func(route.None) []api.Publication { return nil })
	act(n, mux, route.ConnectIPFS, "ConnectIPFS", nil)
	act(n, mux, route.UnpublishIPFS, "UnpublishIPFS", api.ErrNotPublished)
	finish(n, mux, route.PublishIPFS, "PublishIPFS", func(q route.Root) api.Publication { return api.Publication{CID: q.CID, Blocks: 1} })
	finish(n, mux, route.FetchIPFS, "FetchIPFS", func(o api.IPFSFetch) api.IPFSFetched {
		return api.IPFSFetched{CID: o.CID, Blocks: 1, Bytes: 1, Copies: 1}
	})
}

// admitted returns the members, each invited by the previous one.
func (n *Node) admitted() []api.Admission {
	out := make([]api.Admission, len(n.Members))
	for i, p := range n.Members {
		out[i] = api.Admission{ID: p.ID, Roles: []string{"store", "work"}, Until: time.Date(2031, 1, 2, 3, 4, 5, 0, time.UTC)}
		if i > 0 {
			out[i].InvitedBy = n.Members[i-1].ID
		}
	}
	return out
}

// drain reports a running task, then a file being copied, and then completes.
func (n *Node) drain(ctx context.Context, o api.DrainOptions, report func(api.DrainStatus)) (api.DrainStatus, error) {
	record(n, &n.drains, o)
	report(api.DrainStatus{Phase: api.DrainTasks, Running: 1})
	st := api.DrainStatus{Phase: api.DrainData, Roots: 2, Held: 1, Bytes: 3 << 20, Moved: 1 << 20}
	report(st)
	if err := n.enter(ctx, "Drain"); err != nil {
		st.Short = 1
		return st, err
	}
	st.Phase, st.Held, st.Moved, st.Copies, st.Left = api.DrainDone, 2, st.Bytes, 2, !o.Stay
	return st, nil
}
