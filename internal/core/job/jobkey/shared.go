package jobkey

import (
	"context"
	"slices"

	"github.com/meshnode/meshnode/internal/core/task/secret"
	"github.com/meshnode/meshnode/protocol"
)

// OpenForRetry returns the variables of a job that this node may retry, given its envelope. It is for a node that has
// joined after they were sealed, and therefore asks other members for their key.
func (s *Service) OpenForRetry(ctx context.Context, job protocol.CID, region string, envelope []byte) (secret.Contents, error) {
	doc, err := s.read(ctx, job, region, job)
	if err != nil {
		return secret.Contents{}, err
	}
	m, err := protocol.OpenManifest(doc)
	if err != nil {
		return secret.Contents{}, err
	}

	request := &wrapRequest{Manifest: doc, Envelope: envelope, Has: s.cfg.Cluster.Capabilities().Fitted()}
	for _, h := range s.likelyHolders(m) {
		if s.cfg.Keyring.Has(m) {
			break
		}
		if err := s.askHolder(ctx, h, m, request); err != nil {
			s.cfg.Logger.Info("a node did not pass on the key of a job's variables", "job", job, "peer", h.ID, "error", err)
		}
	}
	return s.cfg.Keyring.Open(m, envelope)
}

// likelyHolders returns a few live nodes of this region, starting with those that are known to have a job's key. The job's
// submitter follows if it is in another region.
func (s *Service) likelyHolders(m *protocol.Manifest) []holder {
	c := s.cfg.Cluster
	var known, others []holder
	for _, id := range c.Alive() {
		switch h := (holder{ID: id, Region: c.Region()}); {
		case id == c.ID():
		case secret.IsSealedTo(m, id), c.ActsFor(id, m.Submitter):
			known = append(known, h)
		default:
			others = append(others, h)
		}
	}

	holders := slices.Concat(known, others)
	holders = holders[:min(len(holders), maxSources)]
	if !c.IsLocal(m.Region) {
		holders = append(holders, holder{ID: m.Submitter, Region: m.Region})
	}
	return holders
}
