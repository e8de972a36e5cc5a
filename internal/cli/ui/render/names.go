package render

import (
	"cmp"
	"context"
	"regexp"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/termtext"
)

// ShortID returns a suffix of a peer ID that is long enough to identify it.
func ShortID(id peer.ID) string {
	const last = 8
	s := id.String()
	return s[max(0, len(s)-last):]
}

// MeansNode reports whether text is a node's name, its ID, or an end of its ID that identifies it.
func MeansNode(text string, id peer.ID, name string) bool {
	return name == text || len(text) >= len(ShortID(id)) && strings.HasSuffix(id.String(), text)
}

// Names maps peer IDs to node names.
type Names map[peer.ID]string

// Of returns a peer's name and short ID.
func (n Names) Of(id peer.ID) string {
	if id == "" {
		return "-"
	}
	if name := n[id]; name != "" {
		return termtext.Printable(name) + " (" + ShortID(id) + ")"
	}
	return ShortID(id)
}

// Replace replaces the peer IDs in text with names.
func (n Names) Replace(text string) string { return replaceIDs(text, n.Of) }

func replaceIDs(text string, name func(peer.ID) string) string {
	return fullID.ReplaceAllStringFunc(text, func(s string) string {
		id, err := peer.Decode(s)
		if err != nil {
			return s
		}
		return name(id)
	})
}

// ReplaceInError replaces the peer IDs in err's text with names.
func (n Names) ReplaceInError(err error) error {
	if err == nil || !fullID.MatchString(err.Error()) {
		return err
	}
	return cause.Reword(err, n.Replace(err.Error()))
}

// NamesOf returns the names of peers.
func NamesOf(peers []api.Peer) Names {
	all := make(Names, len(peers))
	for _, p := range peers {
		all[p.ID] = p.Name
	}
	return all
}

// fullID matches a peer ID in a message.
var fullID = regexp.MustCompile(`\b(12D3KooW|Qm)[1-9A-HJ-NP-Za-km-z]{44}\b`)

// PeerLister lists the members of all regions, as a client of a node does.
type PeerLister interface {
	AllPeers(ctx context.Context) (peers []api.Peer, silent []string, err error)
}

// FetchNames asks the node for the names of its peers. On failure it returns nil, and messages show
// IDs instead.
func FetchNames(ctx context.Context, c PeerLister) Names {
	peers, _, err := c.AllPeers(ctx)
	if err != nil {
		return nil
	}
	return NamesOf(peers)
}

// List returns the names of peers, separated by commas.
func (n Names) List(ids []peer.ID) string { return strings.Join(Map(ids, n.Of), ", ") }

// Short returns a node's name, or the end of its ID if that is unknown.
func (n Names) Short(id peer.ID) string {
	if name := n[id]; name != "" {
		return name
	}
	return ShortID(id)
}

// Owner returns the name of a person, or else that of the node.
func (n Names) Owner(o api.Owner) string { return cmp.Or(o.Person, n.Short(o.Node)) }
