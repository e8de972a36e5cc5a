package keystore

import (
	"context"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/entries"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

// verifier checks the rows from other nodes, so that a voter without the role submit cannot invent a value.
type verifier struct{ cluster *cluster.Cluster }

// Verify implements voting.World. A value stays valid when its writer is removed, for whatever reason, because
// the voters could not be replaced otherwise. For the same reason, a writer may be unknown if the row comes from a
// storing node that could have written the value itself.
func (v verifier) Verify(ctx context.Context, from peer.ID, rows []protocol.Row) error {
	var strangers []peer.ID
	for _, row := range rows {
		if row.IsAbsent() {
			continue
		}
		entry, err := protocol.OpenEntry(row.Signed)
		if err == nil && (entry.EntryName != row.Name || !entry.Space.IsVoted()) {
			err = protocol.ErrEntry
		}
		if err != nil {
			return rpc.WithCause(api.RefusedSignature, err)
		}
		if err := entries.CheckStamp(entry.Stamp, v.cluster.Clock.Now()); err != nil {
			return err
		}
		if by := entry.Stamp.By; !v.couldWrite(by) && !slices.Contains(strangers, by) {
			strangers = append(strangers, by)
		}
	}
	if len(strangers) == 0 {
		return nil
	}

	if err := v.cluster.FetchChains(ctx, from, strangers); err != nil {
		return err
	}
	isTrusted := v.cluster.HasRole(from, protocol.RoleStore) && v.cluster.HasRole(from, protocol.RoleSubmit)
	for _, id := range strangers {
		isVouchedFor := isTrusted && len(v.cluster.PastRoles(id)) == 0
		if !v.couldWrite(id) && !isVouchedFor {
			return rpc.WithCause(api.RefusedSigner,
				fmt.Errorf("the key was written by %s, which is not a known member with the role %s", id, protocol.RoleSubmit))
		}
	}
	return nil
}

func (v verifier) couldWrite(id peer.ID) bool {
	return slices.Contains(v.cluster.PastRoles(id), protocol.RoleSubmit)
}
