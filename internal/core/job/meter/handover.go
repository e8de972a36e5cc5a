package meter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

const (
	// wantedCopies is the number of storing nodes to which a record is sent.
	wantedCopies = 3
	// minCopyDelay keeps many new workers from flooding those nodes with flushes.
	minCopyDelay = 5 * time.Second
	// retryDelay follows a round that has reached no node.
	retryDelay = time.Minute
)

var errNoStorage = errors.New("no other storing node is online")

var keepCall = protocol.Call[keepRequest, keepResponse]{Number: 118, Name: "keep hours"}

// keepRequest carries the page of a day, a stamp, or both.
type keepRequest struct {
	Node  peer.ID   `cbor:"1,keyasint"` // the record's
	Day   time.Time `cbor:"2,keyasint"`
	Page  *page     `cbor:"3,keyasint,omitempty"`
	Stamp *stamp    `cbor:"4,keyasint,omitempty"`
}

// Bounded implements protocol.Question.
func (q keepRequest) Bounded() bool {
	if q.Node.Validate() != nil {
		return false
	}
	return q.Page == nil || areBounded(slices.Concat(q.Page.Hours[:]...))
}

type keepResponse struct{ protocol.Answerer }

// Bounded implements protocol.Answer.
func (keepResponse) Bounded() bool { return true }

// keep stores a part of a record. Only a storing node passes on the records of others.
func (r *Reporter) keep(_ context.Context, from peer.ID, q *keepRequest) (*keepResponse, error) {
	if q.Node != from && !r.Cluster.HasRole(from, protocol.RoleStore) {
		return nil, fmt.Errorf("%w: node %s has sent the usage of another node", api.ErrNoAccess, from)
	}
	if q.Page != nil && time.Since(q.Day).Abs() > KeepFor {
		q.Page = nil // no report covers that day
	}
	return &keepResponse{}, r.copies.store(q)
}

// keepsCopiesCurrent reports whether this node sends each change of its record to others. An ephemeral node does, because
// it may vanish at any time. So does a node that works again after a drain, because its copies claim to be final.
func (r *Reporter) keepsCopiesCurrent() bool {
	isEphemeralSelf := func(a api.Admission) bool { return a.ID == r.Cluster.ID() && a.Ephemeral }
	return r.Meter.isCopied() || slices.ContainsFunc(r.Members.AdmittedSince(time.Now()), isEphemeralSelf)
}

// Run keeps the copies of this node's record current if it must, until ctx is canceled.
func (r *Reporter) Run(ctx context.Context) {
	for lifetime.Await(ctx, r.Meter.uncopied) && lifetime.Sleep(ctx, max(minCopyDelay, r.Meter.saveDelay())) {
		if !r.keepsCopiesCurrent() {
			continue
		}
		if err := r.sendOwn(ctx, false); err != nil {
			r.Meter.log.Debug("failed to copy this node's usage to others", "error", err)
			lifetime.Sleep(ctx, retryDelay)
			lifetime.Signal(r.Meter.uncopied)
		}
	}
}

// HandOver is called when this node has stopped working. With forGood, it sends its record to other nodes, and also its
// copies of other records. Otherwise the node is expected back, and only completes the copies that it keeps current.
func (r *Reporter) HandOver(ctx context.Context, forGood bool) {
	var errs []error
	if r.Cluster.HasRole(r.Cluster.ID(), protocol.RoleWork) && (forGood || r.keepsCopiesCurrent()) {
		errs = append(errs, r.sendOwn(ctx, true))
	}
	if forGood {
		for _, id := range r.copies.nodes() {
			errs = append(errs, r.passOn(ctx, id))
		}
	}
	if err := cmp.Or(errs...); err != nil && forGood {
		r.Meter.log.Warn("failed to hand over the usage that this node has recorded; meshnode usage will lack it", "error", err)
	}
}

// sendOwn brings the copies of this node's record up to date.
func (r *Reporter) sendOwn(ctx context.Context, isFinal bool) error {
	release, err := r.sending.Take(ctx)
	if err != nil {
		return err
	}
	defer release()

	s, edits := stamp{At: time.Now(), IsFinal: isFinal}, r.Meter.countEdits()
	if !isFinal && edits == r.finalEdits && edits > 0 {
		return nil // the final copy has it all
	}
	if err := r.Meter.Save(); err != nil {
		return err
	}
	if !r.Meter.isCopied() {
		if err := r.Meter.writeStamp(s); err != nil {
			return err
		}
	}

	err = r.spread(r.Cluster.ID(), func(to peer.ID) error {
		days := r.Meter.days()
		if sent, hasCopy := r.sent[to]; hasCopy {
			days = r.Meter.editedAfter(sent, days)
		}
		err := r.send(ctx, to, r.Cluster.ID(), r.Meter, days, s)
		if err == nil {
			r.sent[to] = edits
		}
		return err
	})
	if err == nil && isFinal {
		r.finalEdits = edits
	}
	return err
}

// passOn sends this node's copy of a record to others.
func (r *Reporter) passOn(ctx context.Context, id peer.ID) error {
	record := r.copies.of(id)
	s, ok := record.stamp()
	if !ok {
		return nil
	}
	return r.spread(id, func(to peer.ID) error { return r.send(ctx, to, id, record, record.days(), s) })
}

// spread calls send with the nodes that should keep a node's record, until it has succeeded wantedCopies times. It fails
// if it never has.
func (r *Reporter) spread(id peer.ID, send func(to peer.ID) error) error {
	made, failure := 0, errNoStorage
	for _, to := range r.holders(id) {
		if err := send(to); err != nil {
			failure = err
			continue
		}
		if made++; made == wantedCopies {
			break
		}
	}
	if made == 0 {
		return failure
	}
	return nil
}

// holders returns the other live nodes that can keep a node's record. Each record ranks them in its own stable order,
// with the portable nodes last.
func (r *Reporter) holders(id peer.ID) []peer.ID {
	ids := slices.DeleteFunc(r.Cluster.Others(r.Cluster.Storing()), func(other peer.ID) bool { return other == id })
	return r.Cluster.PortableCoordinators().Last(scheduler.Rank(string(id), ids))
}

// send sends some days of a node's record, and its stamp with the last of them.
func (r *Reporter) send(ctx context.Context, to, id peer.ID, record *Meter, days []time.Time, s stamp) error {
	q := &keepRequest{Node: id}
	for _, start := range days {
		if q.Page != nil {
			if _, err := rpc.Ask(ctx, r.Cluster.Wire, to, keepCall, q, rpc.CallWait); err != nil {
				return err
			}
		}
		p, _ := record.read(start) // it is partial then, and the report says so
		q = &keepRequest{Node: id, Day: start, Page: p}
	}
	q.Stamp = &s
	_, err := rpc.Ask(ctx, r.Cluster.Wire, to, keepCall, q, rpc.CallWait)
	return err
}
