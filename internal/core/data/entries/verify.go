package entries

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// verifier signs this node's entries and verifies those of others. It is safe for concurrent use.
//
// An entry that open returns has a valid signature, a stamp within maxStampAhead, and a writer that had
// the required role at that time. Every record in the store has passed open or was signed here, so
// being stored counts as proof.
type verifier struct {
	cfg      *Config
	store    *storage.Entries
	clocks   *clocks
	verified signatureCache
}

func (v *verifier) sign(entry *protocol.Entry) (protocol.Signed, error) {
	signed, err := protocol.SignEntry(entry, v.cfg.Mesh.Key())
	if err == nil {
		v.verified.add(signed)
	}
	return signed, err
}

// verifyAnswer verifies the entries in an answer.
func (v *verifier) verifyAnswer(ctx context.Context, by peer.ID, payload *protocol.Told) error {
	if payload == nil {
		return errors.New("the answer is empty")
	}
	if by == v.cfg.ID {
		return nil
	}
	_, err := v.open(ctx, by, payload.Entries, v.isStored)
	if err != nil {
		v.cfg.Refused(rpc.CauseOf(err))
	}
	return err
}

// isStored reports whether this node stores exactly this record, and so has verified it before. Most
// answers repeat stored records, and looking one up costs a fraction of verifying it.
func (v *verifier) isStored(name protocol.EntryName, s protocol.Signed) bool {
	records, _ := v.store.Records(name) // after an error, the signature is verified
	return slices.ContainsFunc(records, func(r protocol.Record) bool {
		return bytes.Equal(r.Signed.Body, s.Body) && bytes.Equal(r.Signed.Sig, s.Sig)
	})
}

// open verifies and decodes entries from a peer. It asks that peer for any certificate it lacks,
// because the peer has verified the same entries. It trusts the signatures that known accepts, unless
// that is nil.
func (v *verifier) open(ctx context.Context, from peer.ID, signed []protocol.Signed, known knownFunc) ([]storage.Merging, error) {
	var out []storage.Merging
	var unknown []peer.ID
	for _, s := range signed {
		entry, err := v.verified.open(s, known)
		if err != nil {
			return nil, rpc.WithCause(api.RefusedSignature, err)
		}
		if err := v.clocks.checkStamp(entry.Stamp); err != nil {
			return nil, err
		}
		if by := entry.Stamp.By; !v.authorized(s, entry) && !slices.Contains(unknown, by) {
			unknown = append(unknown, by)
		}
		out = append(out, storage.Merging{Signed: s, Entry: entry})
	}
	if len(unknown) == 0 {
		return out, nil
	}
	if from != v.cfg.ID {
		if err := v.cfg.Mesh.FetchChains(ctx, from, unknown); err != nil {
			return nil, err
		}
	}
	for _, m := range out {
		if !v.authorized(m.Signed, m.Entry) {
			return nil, rpc.WithCause(api.RefusedSigner,
				fmt.Errorf("the entry was written by %s, which is not a known member with the role %s", m.Entry.Stamp.By, m.Entry.Space.Writer()))
		}
	}
	return out, nil
}

// authorized reports whether the writer of an entry had the required role when it wrote. An entry
// that is stored here stays valid, so that its name can still be read and written.
func (v *verifier) authorized(s protocol.Signed, entry *protocol.Entry) bool {
	roles := v.cfg.Mesh.RolesAt(entry.Stamp.By, time.UnixMicro(entry.Stamp.At))
	return slices.Contains(roles, entry.Space.Writer()) || v.isStored(entry.EntryName, s)
}
