// Package nodeapi answers the routes of package route with a node: all of them for the node's owner, and
// a few for the commands that it confines. It also serves the IPFS gateway under /ipfs/.
//
// Its handlers are safe for concurrent use.
package nodeapi

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"net/http"
	"path/filepath"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/compat/ipfs/gateway"
	"github.com/meshnode/meshnode/internal/feature/sandbox/tenant"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
)

// Listen creates the socket of n in dir. It fails as localapi.Listen does. Log may be nil. Each of more adds routes
// for the node's owner.
func Listen(n *node.Node, dir string, log *slog.Logger, more ...func(*http.ServeMux)) (*localapi.Server, error) {
	log = cmp.Or(log, slog.New(slog.DiscardHandler))
	owner := Handler(n, dir, log)
	for _, add := range more {
		add(owner)
	}
	s, err := localapi.Listen(dir, owner, log)
	if err == nil && n.Tenants() != nil {
		confined := tenants{node: n, dir: dir, owner: owner, members: n.Admitted}
		confined.onlyForwards = !n.Tenants().Confines()
		n.Tenants().Serve(func(t tenant.Tenant, dir string) (io.Closer, error) { return s.ListenAlso(dir, confined.handler(t)) })
	}
	return s, err
}

// Handler returns the whole API, for the owner of the node in dir.
func Handler(n *node.Node, dir string, log *slog.Logger) *http.ServeMux {
	mux := http.NewServeMux()
	handleMesh(mux, n)
	handleJobs(mux, n)
	handleContent(mux, n)
	handleWindow(mux, n)
	localapi.HandleLocalFiles(mux, filepath.Join(dir, "tmp"))
	handleIPFS(mux, n)
	handleTree(mux, n)
	handleKeys(mux, n)
	handleCalls(mux, n, decodeSpec)
	handlePipes(mux, n)
	handleAccess(mux, n)
	handleRegisters(mux, n.Registers(), func(string) error { return nil })
	mux.Handle(gateway.Prefix, gateway.New(n, log))
	return mux
}

// local adapts a function that answers from the node's memory.
func local[A any](f func() A) func(context.Context, route.None) (A, error) {
	return localErr(func() (A, error) { return f(), nil })
}

// localErr is like local, for a function that can fail.
func localErr[A any](f func() (A, error)) func(context.Context, route.None) (A, error) {
	return func(context.Context, route.None) (A, error) { return f() }
}

// survey adapts a function that returns as much as it can learn from other nodes.
func survey[A any](f func(context.Context) A) func(context.Context, route.None) (A, error) {
	return func(ctx context.Context, _ route.None) (A, error) { return f(ctx), nil }
}

func handleMesh(mux *http.ServeMux, n *node.Node) {
	route.Status.Handle(mux, local(n.Status))
	route.Peers.Handle(mux, local(n.Peers))
	route.AllPeers.Handle(mux, survey(func(ctx context.Context) (all route.PeersReply) {
		all.Peers, all.Silent = n.AllPeers(ctx)
		return all
	}))
	route.Meet.Handle(mux, func(ctx context.Context, q route.Address) error { return n.Meet(ctx, q.Addr) })
	route.Activity.Handle(mux, survey(n.Activity))
	route.Checkup.Handle(mux, survey(n.Checkup))
	route.Short.Handle(mux, survey(n.Short))
	route.Exposure.Handle(mux, survey(n.Exposure))
	route.Events.Handle(mux, func(ctx context.Context, q route.LastEvents, report func(api.MeshEvent) error) (route.None, error) {
		return route.None{}, n.Events(ctx, q.Last, report)
	})
	route.EventCounts.Handle(mux, local(n.EventCounts))
	route.Members.Handle(mux, local(n.Admitted))
	route.RemoveMember.Handle(mux, func(ctx context.Context, q route.Removal) (api.Removed, error) {
		return n.RemoveMember(ctx, q.ID, q.RemoveOptions)
	})
	route.AskOwner.Handle(mux, func(ctx context.Context, q route.Person) (api.Ownership, error) {
		return n.People().Join(ctx, q.Person)
	})
	route.AcceptMember.Handle(mux, func(ctx context.Context, q route.Member) (api.Ownership, error) { return n.People().Accept(ctx, q.ID) })
	route.UsageByOwner.Handle(mux, func(ctx context.Context, q route.Period) (api.UsageReport, error) {
		return n.People().Usage(ctx, q.Since)
	})
	route.Invite.Handle(mux, func(_ context.Context, o api.InviteOptions) (route.InviteReply, error) {
		token, err := n.Invite(o)
		return route.InviteReply{Token: token, Person: o.Person, Ephemeral: o.Ephemeral}, err
	})
	route.Invitations.Handle(mux, localErr(n.Invitations))
	route.Revoke.Handle(mux, func(ctx context.Context, q route.Removal) (api.Removed, error) { return n.Revoke(ctx, q.ID) })
	route.Drain.Handle(mux, n.Drain)
	route.Undrain.Handle(mux, func(ctx context.Context, _ route.None) error { return n.Undrain(ctx) })
	route.Pause.Handle(mux, func(ctx context.Context, q route.Duration) error { return n.Pause(ctx, q.For) })
	route.Resume.Handle(mux, func(ctx context.Context, _ route.None) error { return n.Resume(ctx) })
}
