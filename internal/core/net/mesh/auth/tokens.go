package auth

import (
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/protocol"
)

// maxTokens bounds the issued tokens that a node remembers. The oldest are dropped first.
const maxTokens = 1024

// Invitation describes a token that this node issued. The token itself is not stored, because
// anyone who has it can join.
type Invitation struct {
	_     struct{} `cbor:",toarray"`
	Key   peer.ID  // identifies the token, but cannot be used to join
	Roles []string
	Nodes int   // how many nodes the token admits
	Made  int64 // Unix seconds
	Until int64
}

// TokenLog records the tokens that this node has issued. The exported fields must be set before
// use. It is safe for concurrent use.
type TokenLog struct {
	Dir    datadir.Dir
	Roster *Roster
	Sync   bool // whether writes must survive a power loss
	Logger *slog.Logger

	mu sync.Mutex // guards the file
}

// Active returns this node's tokens that can still admit a node, oldest first. used maps each
// token's key to the nodes that have joined with it.
func (l *TokenLog) Active() (all []Invitation, used map[peer.ID][]peer.ID, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if all, err = l.load(); err != nil {
		return nil, nil, err
	}
	used = map[peer.ID][]peer.ID{}
	all = slices.DeleteFunc(all, func(i Invitation) bool {
		used[i.Key] = l.Roster.UsersOf(i.Key)
		return len(used[i.Key]) >= i.Nodes || l.Roster.RemovalOf(i.Key) != nil
	})
	return all, used, nil
}

// load returns the saved tokens that have not expired. The caller holds l.mu.
func (l *TokenLog) load() ([]Invitation, error) {
	all, err := datadir.ReadList[Invitation](l.Dir, datadir.InvitesFile, "tokens")
	now := l.Roster.Clock().Unix()
	return slices.DeleteFunc(all, func(i Invitation) bool { return i.Until < now }), err
}

// Add records a new token, so that it can be listed and revoked.
func (l *TokenLog) Add(t *protocol.Token, roles []string, nodes int, now time.Time) error {
	key, err := t.Chain.Subject()
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	all, err := l.load()
	if err != nil {
		l.Logger.Warn("discarding the unreadable list of earlier tokens", "err", err)
	}
	all = append(all, Invitation{Key: key, Roles: roles, Nodes: nodes, Made: now.Unix(), Until: t.Until().Unix()})
	return l.Dir.Write(datadir.InvitesFile, protocol.Encode(all[max(0, len(all)-maxTokens):]), l.Sync)
}
