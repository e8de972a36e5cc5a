package auth

import (
	"fmt"
	"time"

	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/protocol"
)

// A node that has lost its certificate must not found a new mesh. Its data would be cut off from
// the old mesh, and the old mesh's data from it.

// restore recovers a lost certificate from the roster file, which includes the node's own chain.
func (id *Identity) restore(h datadir.Dir, now time.Time) error {
	entries, _ := datadir.ReadList[RosterEntry](h, datadir.RosterFile, "members") // loading the roster reports an error
	for _, e := range entries {
		if e.Peer != id.ID {
			continue
		}
		chain, err := protocol.DecodeChain(e.Chain)
		if err != nil {
			return nil
		}
		mesh, err := chain.Mesh()
		if err == nil {
			_, err = chain.VerifyOwn(mesh, id.ID, now)
		}
		if err != nil {
			return nil
		}
		id.Chain, id.Restored = chain, true
		return h.Write(datadir.CertFile, e.Chain, true)
	}
	return nil
}

// checkMayFound returns a *FileError if the node has data from a mesh that it did not found. made
// means that the node's key was just generated.
func (id *Identity) checkMayFound(h datadir.Dir, made bool, holds func() (string, error)) error {
	if made || holds == nil {
		return nil
	}
	if key, err := h.LoadKey(datadir.MeshKeyFile); key != nil || err != nil {
		return err
	}
	has, err := holds()
	if has == "" || err != nil {
		return err
	}
	return &datadir.FileError{
		Path: h.Path(datadir.CertFile), Stops: true,
		What: "it is missing, so the node cannot prove its membership in its mesh, where it has " + has,
		Hint: fmt.Sprintf("ask a member of that mesh for a token (meshnode invite) and start this node with --join TOKEN to rejoin with all its data; "+
			"to found a new mesh with this data, move the directory %s away and start again", h),
	}
}
