package load

import (
	"context"
	"errors"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// replayAfter is how long a newer report must have been stored before an older one counts as a
// replay. It exceeds the delay of any queue.
const replayAfter = seenTTL

// validator accepts, drops or rejects incoming reports. It rejects, and so penalizes the forwarding
// peer for, only what every honest member would have refused to forward.
type validator struct {
	cfg         Config
	reputation  *reputation
	replayAfter time.Duration // the constant of that name, except in tests
}

// validate stores a report and decides whether it is forwarded. Gossipsub has already verified the
// signature, and passes rejections to the tracer, which applies the penalty.
func (j *validator) validate(_ context.Context, from peer.ID, msg *pubsub.Message) pubsub.ValidationResult {
	author := msg.GetFrom()
	if author == j.cfg.Self {
		return pubsub.ValidationAccept
	}
	cause, penalize := j.precheck(from, author, msg.GetData(), time.Now())
	if cause != "" {
		j.cfg.Refused(cause)
	}
	switch {
	case penalize:
		return pubsub.ValidationReject
	case cause != "":
		return pubsub.ValidationIgnore
	}
	return j.apply(from, author, msg.GetData())
}

// precheck returns the cause for refusing a report without decoding it, if any, and whether the
// forwarding peer is penalized.
func (j *validator) precheck(from, author peer.ID, data []byte, now time.Time) (cause api.Refusal, penalize bool) {
	if len(data) > maxReport {
		return api.RefusedBounds, true
	}
	if !j.cfg.IsMember(author) {
		// The author may be a former member, or may have just joined elsewhere.
		was, _ := j.cfg.Members.State(author)
		return api.RefusedStranger, was == "" && j.reputation.unknownAuthor(from, now)
	}
	excess, flood := j.reputation.report(author, now)
	if excess {
		return api.RefusedFlood, flood && from == author
	}
	return "", false
}

// apply decodes a report and stores it.
func (j *validator) apply(from, author peer.ID, data []byte) pubsub.ValidationResult {
	r, err := decodeReport(data)
	if err != nil {
		cause := api.RefusedMalformed
		if errors.Is(err, protocol.ErrBounds) {
			cause = api.RefusedBounds
		}
		j.cfg.Refused(cause)
		return pubsub.ValidationReject
	}
	now := time.Now()
	fresh, since := j.cfg.Members.ApplyReport(author, r, now)
	switch {
	case fresh:
		return pubsub.ValidationAccept
	case since.IsZero() || now.Sub(since) < j.replayAfter:
		return pubsub.ValidationIgnore // the author is not in the view yet, or the report was overtaken
	}
	j.cfg.Refused(api.RefusedReplay)
	// A peer that joined after the newer report cannot know that this one is old.
	if _, joined := j.cfg.Members.State(from); joined.IsZero() || since.Sub(joined) < j.replayAfter {
		return pubsub.ValidationIgnore
	}
	return pubsub.ValidationReject
}
