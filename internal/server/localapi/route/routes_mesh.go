package route

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
)

// The routes of the mesh and its members.
var (
	// Status returns the node's status.
	Status = call[None, api.Status]("GET /v1/status", quick, watched)
	// Peers returns the members of the node's region.
	Peers = call[None, []api.Peer]("GET /v1/peers", quick, watched)
	// AllPeers returns `{"peers", "silent"}`: the members of all regions, and the regions that did not
	// respond.
	AllPeers = call[None, PeersReply]("GET /v1/regions/peers", quick)
	// Meet connects to the member at `{"addr"}`.
	Meet = action[Address]("POST /v1/peers")
	// Activity returns the [pools, ports and machine load](json.md#activity) of the
	// node's region.
	Activity = call[None, api.Activity]("GET /v1/activity", quick)
	// Checkup returns the findings of `doctor`.
	Checkup = call[None, []api.Finding]("GET /v1/checkup", watched) // not quick: it may wait for a GPU's driver
	// Short counts the under-replicated content, as in `too_few_copies` of `status`.
	Short = call[None, api.Short]("GET /v1/short", quick)
	// Exposure counts what only portable nodes hold, as in `only_on_portable` of `status`.
	Exposure = call[None, api.Exposure]("GET /v1/exposure", quick)
	// Events reports the `{"last"}` recorded [events](events.md), and then new ones.
	Events = feed[LastEvents, api.MeshEvent, None]("POST /v1/events", endless)
	// EventCounts returns `{"kinds", "pending", "undelivered"}`, as in the [metrics](events.md#metrics).
	EventCounts = call[None, api.EventCounts]("GET /v1/events/counts", quick)
	// Members returns the admitted and removed members.
	Members = call[None, []api.Admission]("GET /v1/members", quick)
	// RemoveMember takes `{"id", "compromised", "with_invited"}`, and returns the outcome as in
	// `member remove`.
	RemoveMember = call[Removal, api.Removed]("POST /v1/members/remove", quick)
	// AskOwner makes the node ask to belong to `{"person"}`, and returns `{"person", "asks_for", "conflict"}`.
	AskOwner = call[Person, api.Ownership]("POST /v1/members/owner")
	// AcceptMember agrees to the request of the node `{"id"}`, and returns the same fields for that node.
	AcceptMember = call[Member, api.Ownership]("POST /v1/members/accept")
	// UsageByOwner returns what the nodes have run `{"since"}` a time, as in `usage`.
	UsageByOwner = call[Period, api.UsageReport]("POST /v1/usage/owners")
	// Invite takes `{"roles", "for", "nodes", "person", "ephemeral"}` or `{}`, and returns `{"token"}`.
	Invite = call[api.InviteOptions, InviteReply]("POST /v1/invite", quick)
	// Invitations returns the invitations that can still admit a member.
	Invitations = call[None, []api.Invitation]("GET /v1/invitations", quick)
	// Revoke revokes the invitation `{"id"}`, and returns the outcome as in `member remove`.
	Revoke = call[Removal, api.Removed]("POST /v1/invitations/revoke", quick)
	// Drain takes `{"stay", "now", "force", "last", "timeout_ns"}`, and reports the drain's status. If
	// the client disconnects, the node accepts no new work until it is undrained.
	Drain = watch[api.DrainOptions, api.DrainStatus, api.DrainStatus]("POST /v1/drain")
	// Undrain makes the node accept work again.
	Undrain = action[None]("POST /v1/undrain", quick)
	// Restart takes `{"program", "now"}`, and returns `{"began", "kept", "ended"}` as in `restart`. If the restart
	// has begun, the node then executes that program. Only a node of `meshnode start` has this route.
	Restart = call[api.RestartOptions, api.Restart]("POST /v1/restart")
	// Pause makes the node give up its work for the duration `{"for"}`, or without it until a resume.
	Pause = action[Duration]("POST /v1/pause", quick)
	// Resume ends a pause.
	Resume = action[None]("POST /v1/resume", quick)
)

type (
	// Address is a multiaddr that ends in /p2p/ID.
	Address struct {
		Addr string `json:"addr"`
	}
	// Removal identifies a member to remove or an invitation to revoke.
	Removal struct {
		ID peer.ID `json:"id"`
		api.RemoveOptions
	}
	// Person names a person.
	Person struct {
		Person string `json:"person"`
	}
	// Member identifies a member.
	Member struct {
		ID peer.ID `json:"id"`
	}
	// Period is the time from Since until now.
	Period struct {
		Since time.Time `json:"since"`
	}
	// Duration is the length of a pause.
	Duration struct {
		For time.Duration `json:"for,omitempty"`
	}
	// LastEvents is the number of recorded events with which a feed begins.
	LastEvents struct {
		Last int `json:"last"`
	}
	// PeersReply lists the members of all regions.
	PeersReply struct {
		Peers  []api.Peer `json:"peers"`
		Silent []string   `json:"silent"`
	}
	// InviteReply holds a join token.
	InviteReply struct {
		Token string `json:"token"`
		// These repeat the request. The client of 0.6.0 fails without them.
		Person    string `json:"person,omitempty"`
		Ephemeral bool   `json:"ephemeral,omitempty"`
	}
)
