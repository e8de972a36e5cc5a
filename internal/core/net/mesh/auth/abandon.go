package auth

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/protocol"
)

// TakenError reports that a node cannot join its token's mesh because it belongs to another mesh
// that has members or data. It wraps protocol.ErrWrongMesh.
type TakenError struct {
	Mesh peer.ID // the node's current mesh
	Has  string  // describes what that mesh has
}

func (e *TakenError) Error() string {
	return fmt.Sprintf("this node belongs to another mesh already, %s, which has %s", e.Mesh, e.Has)
}

func (e *TakenError) Unwrap() error { return protocol.ErrWrongMesh }

// abandonMesh lets a node leave the one-node mesh that every first start without a token founds, in
// order to join another. holds describes the node's data. The files stay untouched until the new
// mesh admits the node; see CommitJoin.
func (id *Identity) abandonMesh(h datadir.Dir, to peer.ID, holds func() (string, error), now time.Time) error {
	old, founder, err := id.oldMesh(h)
	if err != nil || old == "" || old == to { // a founder may merely have lost the certificate of its own mesh
		return err
	}
	has, err := id.describeMembers(h, old, founder, now)
	if has == "" && err == nil && holds != nil {
		has, err = holds()
	}
	if err != nil {
		return fmt.Errorf("checking the contents of the node's current mesh: %w", err)
	}
	if has != "" {
		return &TakenError{Mesh: old, Has: has}
	}
	id.Chain, id.Abandoned = nil, true
	return nil
}

// oldMesh returns the mesh that the directory belongs to according to its certificate or mesh key,
// or "", and whether this node founded it.
func (id *Identity) oldMesh(h datadir.Dir) (mesh peer.ID, founder bool, err error) {
	key, err := h.LoadKey(datadir.MeshKeyFile)
	if err != nil {
		return "", false, err
	}
	var founded peer.ID
	if key != nil {
		if founded, err = peer.IDFromPrivateKey(key); err != nil {
			return "", false, fmt.Errorf("loading %s: %w", datadir.MeshKeyFile, err)
		}
	}
	if id.Chain == nil {
		return founded, true, nil
	}
	if mesh, err = id.Chain.Mesh(); err != nil {
		return "", false, fmt.Errorf("loading %s: %w", datadir.CertFile, err)
	}
	return mesh, mesh == founded, nil
}

// describeMembers describes the other members of the directory's mesh, or returns "".
func (id *Identity) describeMembers(h datadir.Dir, mesh peer.ID, founder bool, now time.Time) (string, error) {
	if !founder {
		return "other members, one of which invited this node", nil
	}
	r := NewRoster(mesh, nil)
	if err := r.Load(h, now); err != nil {
		return "", err
	}
	others := len(r.members)
	if r.members[id.ID] != nil {
		others--
	}
	switch others {
	case 0:
		return "", nil
	case 1:
		return "another member", nil
	}
	return fmt.Sprintf("%d other members", others), nil
}

// CommitJoin saves the certificate of a newly admitted node, and then removes the remains of an
// abandoned mesh. A crash in between leaves only an unused key.
func (id *Identity) CommitJoin(h datadir.Dir) error {
	if err := h.Write(datadir.CertFile, id.Chain.Encode(), true); err != nil {
		return err
	}
	if !id.Abandoned {
		return nil
	}
	err := h.Write(datadir.RegionFile, []byte(id.Region), false)
	if gone := os.Remove(h.Path(datadir.MeshKeyFile)); !errors.Is(gone, os.ErrNotExist) {
		err = errors.Join(err, gone)
	}
	if err != nil {
		return fmt.Errorf("abandoning the mesh that this node founded: %w", err)
	}
	return nil
}
