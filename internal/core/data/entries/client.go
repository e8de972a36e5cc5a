package entries

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// client sends requests to the replicas of a region, which may include this node's own. It is safe for
// concurrent use.
//
// The entries in every answer that it returns have been verified. Whether a request travels in a batch
// makes no difference to its caller.
type client struct {
	cfg      *Config
	clocks   *clocks
	verifier *verifier
	batcher  batcher
}

// askEntries calls a node and verifies the entries in its answer.
func askEntries[Q protocol.Question](
	ctx context.Context, c *client, to peer.ID, call protocol.Call[Q, protocol.EntryAnswer], q *Q, wait time.Duration,
) (*protocol.EntryAnswer, error) {
	answer, err := rpc.Ask(ctx, c.cfg.Wire, to, call, q, wait)
	if err != nil {
		return answer, err // the answer may give the reason
	}
	c.clocks.note(to, answer.Clock)
	if err := c.verifier.verifyAnswer(ctx, to, answer.Told); err != nil {
		return nil, err
	}
	return answer, nil
}

// sendUnbatched sends one request of an access in an RPC of its own.
func (c *client) sendUnbatched(ctx context.Context, a scheduler.Ask) (scheduler.Reply, error) {
	if err := c.batcher.unbatched.Acquire(ctx, 1); err != nil {
		return scheduler.Reply{}, err
	}
	defer c.batcher.unbatched.Release(1)
	var answer *protocol.EntryAnswer
	var err error
	switch a.Question {
	case scheduler.AskLook, scheduler.AskConsult:
		answer, err = askEntries(ctx, c, a.To, protocol.LookCall, &protocol.Look{Names: []protocol.EntryName{a.Name}}, rpc.CallWait)
	case scheduler.AskPromise:
		answer, err = askEntries(ctx, c, a.To, protocol.PromiseCall, &protocol.Promise{Name: a.Name, Ballot: a.Ballot}, rpc.CallWait)
	default:
		q := &protocol.Keep{Entries: []protocol.Signed{a.Entry}, Accept: a.Question == scheduler.AskAccept}
		answer, err = askEntries(ctx, c, a.To, protocol.KeepCall, q, rpc.CallWait)
	}
	if err == nil && a.Question == scheduler.AskCopy {
		if promised := answer.Told.Promised; promised == nil || *promised != a.Ballot {
			err = rpc.RemoteError("the node has promised a higher ballot")
		}
	}
	r := rpc.ReplyOf(answer)
	if answer != nil {
		r.Told = answer.Told
	}
	return r, err
}

// send asks a node to store a page of records.
func (c *client) send(ctx context.Context, to peer.ID, p *page) error {
	answer, err := askEntries(ctx, c, to, protocol.KeepCall, &protocol.Keep{Entries: p.entries}, pageWait)
	if err == nil && answer.Told.Deferred {
		return errDeferred
	}
	return err
}

// pageWait bounds an RPC that carries a page of entries, whose signatures a busy node may need
// seconds to verify.
const pageWait = 5 * rpc.CallWait
