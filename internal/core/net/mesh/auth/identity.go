package auth

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/protocol"
)

// Identity is this node's key and its proof of membership.
type Identity struct {
	Key       crypto.PrivKey
	ID        peer.ID
	Mesh      peer.ID
	Chain     *protocol.Chain
	Newcomer  bool            // the node is joining for the first time and has not been admitted yet
	Hints     []peer.AddrInfo // addresses from the token
	Region    string
	Abandoned bool    // the node abandons its own one-node mesh for the token's mesh
	Restored  bool    // the certificate was lost and has been recovered from the roster
	Damaged   []error // damaged files that do not prevent a start
}

// ErrNoToken is returned when a node has bootstrap addresses but neither a mesh nor a token.
var ErrNoToken = errors.New("join with a token (meshnode invite)")

// IdentityConfig holds the settings that decide which mesh and region a node belongs to.
type IdentityConfig struct {
	Join         string // an invitation token, or ""
	Region       string // the requested region, or ""
	HasBootstrap bool   // the node was given addresses of members
	// Holds describes the node's data, or returns "" if it has no data. It may be nil.
	Holds func() (string, error)
}

// LoadIdentity loads or creates the node's key and determines its mesh: that of its certificate,
// else that of the token, else a new one. A node with bootstrap addresses never founds a mesh.
func LoadIdentity(h datadir.Dir, cfg IdentityConfig, now time.Time) (*Identity, error) {
	if err := os.MkdirAll(string(h), 0o700); err != nil {
		return nil, fmt.Errorf("making the node's directory: %w", err)
	}
	var token *protocol.Token
	if cfg.Join != "" {
		var err error
		if token, err = protocol.ParseToken(cfg.Join); err != nil {
			return nil, fmt.Errorf("joining: %w", err)
		}
	}
	key, made, err := h.Key(datadir.IdentityFile)
	if err != nil {
		return nil, err
	}
	id := &Identity{Key: key}
	if id.ID, err = peer.IDFromPrivateKey(key); err != nil {
		return nil, fmt.Errorf("loading %s: %w", datadir.IdentityFile, err)
	}
	if id.Chain, err = h.Chain(); err != nil {
		return nil, err
	}
	if id.Chain == nil && token == nil && !made {
		if err := id.restore(h, now); err != nil {
			return nil, err
		}
	}
	if token != nil && !id.belongs(token.Mesh) {
		if err := id.abandonMesh(h, token.Mesh, cfg.Holds, now); err != nil {
			return nil, fmt.Errorf("joining: %w", err)
		}
	}
	if token != nil && id.orphaned(h) {
		id.Chain = nil // join again with the new token
	}
	switch {
	case id.Chain != nil:
		err = id.resume(h, now)
	case token != nil:
		err = id.redeem(token, now)
	case cfg.HasBootstrap:
		err = fmt.Errorf("looking for members at the bootstrap addresses: the node in %s belongs to no mesh yet, and only a token lets it in: %w",
			h, ErrNoToken)
	default:
		if err = id.checkMayFound(h, made, cfg.Holds); err == nil {
			err = id.found(h, now)
		}
	}
	if err != nil {
		return nil, err
	}
	if token != nil {
		id.Hints = parseAddrs(token.Addrs)
	}
	return id, id.chooseRegion(h, cfg.Region, token)
}

// orphaned reports whether the node's inviter or token was revoked, but not the node itself.
func (id *Identity) orphaned(h datadir.Dir) bool {
	mesh, err := id.Chain.Mesh()
	if err != nil {
		return false
	}
	r := NewRoster(mesh, nil)
	if r.loadRemovals(h) != nil || r.removed.out[id.ID] != nil {
		return false
	}
	own := lineage{own: id.Chain.Grants()}
	if anchor, isShortened := id.Chain.Anchor(); isShortened {
		own.above = r.findAncestor(anchor, nil)
	}
	return r.removed.revocationOf(id.ID, own, nil) != nil
}

// belongs reports whether the node has a certificate for the mesh. An invalid certificate counts,
// so that resume reports it.
func (id *Identity) belongs(mesh peer.ID) bool {
	if id.Chain == nil {
		return false
	}
	own, err := id.Chain.Mesh()
	return err != nil || own == mesh
}

// chooseRegion picks the requested region, else that of the previous run, else the inviter's, else
// the default.
func (id *Identity) chooseRegion(h datadir.Dir, region string, token *protocol.Token) error {
	last, err := h.Region()
	if err != nil && region == "" {
		return err
	}
	if id.Region = region; id.Region == "" && !id.Abandoned {
		id.Region = last
	}
	if id.Region == "" && token != nil {
		id.Region = token.Region
	}
	id.Region = cmp.Or(id.Region, protocol.DefaultRegion)
	if id.Region == last || id.Abandoned { // after abandoning a mesh, CommitJoin writes it
		return nil
	}
	return h.Write(datadir.RegionFile, []byte(id.Region), true)
}

// resume verifies the certificate of a previous run.
func (id *Identity) resume(h datadir.Dir, now time.Time) error {
	mesh, err := id.Chain.Mesh()
	if err != nil {
		return fmt.Errorf("loading %s: %w", datadir.CertFile, err)
	}
	if _, err := id.Chain.VerifyOwn(mesh, id.ID, lastValid(id.Chain, now)); err != nil {
		return fmt.Errorf("the certificate in %s is not valid: %w; if the time is right, join again in a new --dir with a new token (meshnode invite)", h, err)
	}
	id.Mesh = mesh
	if _, err := h.LoadKey(datadir.MeshKeyFile); err != nil {
		id.Damaged = append(id.Damaged, err)
	}
	return nil
}

// lastValid returns now, or the end of a chain that has expired. A node checks its own chain at that
// time, so that it still starts and serves its local data when other members refuse it.
func lastValid(chain *protocol.Chain, now time.Time) time.Time {
	if until := chain.Until(); until.Before(now) {
		return until
	}
	return now
}

// redeem turns a token into a certificate, which is saved only after a member has accepted it.
func (id *Identity) redeem(token *protocol.Token, now time.Time) error {
	chain, err := token.Redeem(id.ID, now)
	if err != nil {
		return fmt.Errorf("joining: %w", err)
	}
	id.Mesh, id.Chain, id.Newcomer = token.Mesh, chain, true
	return nil
}

// found creates a mesh with this node as its first member.
func (id *Identity) found(h datadir.Dir, now time.Time) error {
	key, _, err := h.Key(datadir.MeshKeyFile)
	if err != nil {
		return err
	}
	if id.Mesh, err = peer.IDFromPrivateKey(key); err != nil {
		return fmt.Errorf("loading %s: %w", datadir.MeshKeyFile, err)
	}
	if id.Chain, err = protocol.Found(key, id.ID, now); err != nil {
		return err
	}
	return h.Write(datadir.CertFile, id.Chain.Encode(), true)
}

// parseAddrs parses addresses that end in /p2p/ID, skipping invalid ones. It groups them by peer and
// keeps their order.
func parseAddrs(texts []string) []peer.AddrInfo {
	var out []peer.AddrInfo
	for _, text := range texts {
		info, err := peer.AddrInfoFromString(text)
		if err != nil {
			continue
		}
		if i := slices.IndexFunc(out, func(known peer.AddrInfo) bool { return known.ID == info.ID }); i >= 0 {
			out[i].Addrs = append(out[i].Addrs, info.Addrs...)
		} else {
			out = append(out, *info)
		}
	}
	return out
}
