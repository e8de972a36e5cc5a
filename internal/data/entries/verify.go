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
	"github.com/meshnode/meshnode/internal/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// askEntries calls a node and verifies the entries in its answer.
func askEntries[Q protocol.Question](
	ctx context.Context, e *Entries, to peer.ID, c protocol.Call[Q, protocol.EntryAnswer], q *Q, wait time.Duration,
) (*protocol.EntryAnswer, error) {
	answer, err := rpc.Ask(ctx, e.cfg.Wire, to, c, q, wait)
	if err != nil {
		return answer, err // the answer may give the reason
	}
	e.noteClock(to, answer.Clock)
	if err := e.verifyAnswer(ctx, to, answer.Told); err != nil {
		return nil, err
	}
	return answer, nil
}

// verifyAnswer verifies the entries in an answer.
func (e *Entries) verifyAnswer(ctx context.Context, by peer.ID, payload *protocol.Told) error {
	if payload == nil {
		return errors.New("the answer is empty")
	}
	if by == e.cfg.ID {
		return nil
	}
	_, err := e.open(ctx, by, payload.Entries, e.isStored)
	if err != nil {
		e.cfg.Refused(rpc.CauseOf(err))
	}
	return err
}

// isStored reports whether this node stores exactly this record, and so has verified it before. Most
// answers repeat stored records, and looking one up costs a fraction of verifying it.
func (e *Entries) isStored(name protocol.EntryName, s protocol.Signed) bool {
	records, _ := e.store.Records(name) // after an error, the signature is verified
	return slices.ContainsFunc(records, func(r protocol.Record) bool {
		return bytes.Equal(r.Signed.Body, s.Body) && bytes.Equal(r.Signed.Sig, s.Sig)
	})
}

// open verifies and decodes entries from a peer. It asks that peer for any certificate it lacks,
// because the peer has verified the same entries. It trusts the signatures that known accepts, unless
// that is nil.
func (e *Entries) open(ctx context.Context, from peer.ID, signed []protocol.Signed, known knownFunc) ([]storage.Merging, error) {
	var out []storage.Merging
	var unknown []peer.ID
	for _, s := range signed {
		entry, err := e.verified.open(s, known)
		if err != nil {
			return nil, rpc.WithCause(api.RefusedSignature, err)
		}
		if err := e.checkStamp(entry.Stamp); err != nil {
			return nil, err
		}
		if by := entry.Stamp.By; !e.authorized(s, entry) && !slices.Contains(unknown, by) {
			unknown = append(unknown, by)
		}
		out = append(out, storage.Merging{Signed: s, Entry: entry})
	}
	if len(unknown) == 0 {
		return out, nil
	}
	if from != e.cfg.ID {
		if err := e.cfg.Mesh.FetchChains(ctx, from, unknown); err != nil {
			return nil, err
		}
	}
	for _, m := range out {
		if !e.authorized(m.Signed, m.Entry) {
			return nil, rpc.WithCause(api.RefusedSigner,
				fmt.Errorf("the entry was written by %s, which is not a known member with the role %s", m.Entry.Stamp.By, m.Entry.Space.Writer()))
		}
	}
	return out, nil
}

// authorized reports whether the writer of an entry had the required role when it wrote. An entry
// that is stored here stays valid, so that its name can still be read and written.
func (e *Entries) authorized(s protocol.Signed, entry *protocol.Entry) bool {
	roles := e.cfg.Mesh.RolesAt(entry.Stamp.By, time.UnixMicro(entry.Stamp.At))
	return slices.Contains(roles, entry.Space.Writer()) || e.isStored(entry.EntryName, s)
}

func (e *Entries) checkStamp(s protocol.Stamp) error {
	if at := time.UnixMicro(s.At); e.ahead(s) > maxStampAhead {
		return rpc.WithCause(api.RefusedBounds,
			fmt.Errorf("the entry is stamped in the future (%s): check the clock of the node that wrote it", at.Format(time.RFC3339)))
	}
	return nil
}
