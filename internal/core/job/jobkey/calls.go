package jobkey

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/internal/core/task/secret"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

const (
	// maxHolders bounds the nodes that are asked for a key in one attempt.
	maxHolders = 3
	// wrapWait is the time for one of them, which first looks up the job. obtainWait leaves time for all.
	wrapWait   = 2 * rpc.CallWait
	obtainWait = (maxHolders + 1) * wrapWait
	// maxSources bounds the nodes that are asked first for a job's blocks, and the only ones in another region.
	maxSources = 8
	// maxWrapped bounds a wrapped key, which has about 250 bytes.
	maxWrapped = 1 << 10
)

var (
	obtainCall = protocol.Call[obtainRequest, obtainResponse]{Number: 112, Name: "obtain key"}
	wrapCall   = protocol.Call[wrapRequest, wrapResponse]{Number: 113, Name: "wrap key"}
)

// obtainRequest asks a node whether it has a job's key, and otherwise to get it from one of the holders.
type obtainRequest struct {
	Job     protocol.CID `cbor:"1,keyasint"`
	Region  string       `cbor:"2,keyasint"` // of the job
	Holders []holder     `cbor:"3,keyasint,omitempty"`
}

// holder is a live node that has a job's key.
type holder struct {
	ID     peer.ID `cbor:"1,keyasint"`
	Region string  `cbor:"2,keyasint"`
}

// Bounded implements protocol.Question.
func (q obtainRequest) Bounded() bool {
	isMalformed := func(h holder) bool { return h.ID == "" || len(h.Region) > protocol.MaxName }
	holdersBounded := len(q.Holders) <= maxHolders && !slices.ContainsFunc(q.Holders, isMalformed)
	return q.Job.Defined() && len(q.Region) <= protocol.MaxName && holdersBounded
}

type obtainResponse struct {
	protocol.Answerer
	HasKey bool `cbor:"2,keyasint"` // it is on the responder's disk
}

// Bounded implements protocol.Answer.
func (obtainResponse) Bounded() bool { return true }

// wrapRequest asks for a job's key. It carries the job's blocks, because a holder may never have heard of the job.
type wrapRequest struct {
	Manifest []byte         `cbor:"1,keyasint"`
	Envelope []byte         `cbor:"2,keyasint"`
	Has      protocol.Needs `cbor:"3,keyasint"` // the caller's capabilities
}

// Bounded implements protocol.Question.
func (q wrapRequest) Bounded() bool {
	return len(q.Manifest) <= protocol.MaxManifest && q.Has.Bounded()
}

type wrapResponse struct {
	protocol.Answerer
	Wrapped []byte `cbor:"2,keyasint"` // encrypted to the caller
}

// Bounded implements protocol.Answer.
func (a wrapResponse) Bounded() bool { return len(a.Wrapped) <= maxWrapped }

// read returns a block of a job, from any region.
func (s *Service) read(ctx context.Context, job protocol.CID, region string, block protocol.CID) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, wrapWait)
	defer cancel()
	c := s.cfg.Cluster
	if err := c.LearnRegion(ctx, region); err != nil {
		return nil, err
	}
	coordinators := c.PortableCoordinators().Stewards(job, maxSources, c.StoringIn(region))
	data, err := s.cfg.Read(ctx, block, coordinators)
	if err != nil {
		return nil, fmt.Errorf("reading a block of job %s: %w", job, err)
	}
	return data, nil
}

// obtain is the handler of obtainCall.
func (s *Service) obtain(ctx context.Context, _ peer.ID, q *obtainRequest) (*obtainResponse, error) {
	a := &obtainResponse{}
	doc, err := s.read(ctx, q.Job, q.Region, q.Job)
	if err != nil {
		return a, err
	}
	m, err := openFollowed(doc)
	if err != nil {
		return a, err
	}
	a.HasKey = s.cfg.Keyring.Has(m)
	if a.HasKey || len(q.Holders) == 0 {
		return a, nil
	}

	envelope, err := s.read(ctx, q.Job, q.Region, m.Secrets.Envelope)
	if err != nil {
		return a, err
	}
	request := &wrapRequest{Manifest: doc, Envelope: envelope, Has: s.cfg.Cluster.Capabilities().Fitted()}
	for _, h := range q.Holders {
		if err = s.askHolder(ctx, h, m, request); err == nil {
			a.HasKey = true
			break
		}
	}
	return a, err
}

// askHolder gets a job's key from one node, and keeps it.
func (s *Service) askHolder(ctx context.Context, h holder, m *protocol.Manifest, q *wrapRequest) error {
	c := s.cfg.Cluster
	if err := c.LearnRegion(ctx, h.Region); err != nil {
		return err
	}
	a, err := rpc.Ask(ctx, c.Wire, h.ID, wrapCall, q, wrapWait)
	if err != nil {
		return err
	}
	return s.cfg.Keyring.Add(m, q.Envelope, a.Wrapped)
}

// openFollowed verifies a signed manifest, and fails with secret.ErrStays unless its variables follow the job.
func openFollowed(doc []byte) (*protocol.Manifest, error) {
	m, err := protocol.OpenManifest(doc)
	if err == nil && !m.Secrets.KeyFollows() {
		return nil, secret.ErrStays
	}
	return m, err
}

// wrap is the handler of wrapCall.
func (s *Service) wrap(ctx context.Context, from peer.ID, q *wrapRequest) (*wrapResponse, error) {
	a := &wrapResponse{}
	m, err := protocol.OpenManifest(q.Manifest)
	if err != nil {
		return a, err
	}
	if !s.mayRetry(from, m) {
		if err := s.checkWorker(ctx, from, m, q); err != nil {
			return a, err
		}
	}

	a.Wrapped, err = s.cfg.Keyring.Wrap(m, q.Envelope, from)
	if err == nil {
		s.cfg.Logger.Info("passed on the key of a job's variables", "job", protocol.JobID(q.Manifest), "peer", from)
	}
	return a, err
}

// mayRetry reports whether a member may have a job's variables in order to retry it.
func (s *Service) mayRetry(member peer.ID, m *protocol.Manifest) bool {
	c := s.cfg.Cluster
	if m.Secrets == nil || c.MaySubmit(member) != nil {
		return false
	}
	return m.Secrets.Shared || c.ActsFor(member, m.Submitter)
}

// checkWorker fails unless the caller of wrapCall needs the key in order to run the job.
func (s *Service) checkWorker(ctx context.Context, from peer.ID, m *protocol.Manifest, q *wrapRequest) error {
	if !m.Secrets.KeyFollows() {
		return secret.ErrStays
	}
	c := s.cfg.Cluster
	caller := scheduler.Node{
		ID: from, Has: q.Has, NoWork: !c.HasRole(from, protocol.RoleWork), NoSubmit: !c.HasRole(from, protocol.RoleSubmit),
		Guest: c.IsRemote(from),
	}
	if err := checkCaller(caller, m, c.Clock.Now()); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, rpc.CallWait)
	defer cancel()
	st, err := s.cfg.Lookup(ctx, protocol.JobID(q.Manifest))
	if err == nil && st.State.Ended() { // in doubt, the job still needs workers
		return errEnded
	}
	return nil
}

// The reasons why a node does not get a key that follows its job.
var (
	errEnded = errors.New("the job has ended")
	errUnfit = errors.New("the calling node does not meet the job's requirements")
)

// checkCaller fails unless a node may have a job's key. Its ID and roles are proven. Its capabilities are its own
// word, as are those of the first recipients.
func checkCaller(caller scheduler.Node, m *protocol.Manifest, now time.Time) error {
	switch {
	case now.After(m.RunUntil):
		return errEnded
	case !isWorker(&caller, m):
		return errUnfit
	}
	return nil
}
