package consensus

import (
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// resendDelay is the pause before a request is repeated that came in the middle of a move.
const resendDelay = 100 * time.Millisecond

// proposer runs an Access in one epoch, and translates its requests and their responses.
type proposer struct {
	token  string
	config Config
	omit   string // a version whose value the access never writes back
	access *scheduler.Access

	values    map[string][]byte // by the content of their entries
	responses responses         // the last of each replica that has responded
	calls     map[*Call]bool    // those in flight
	deferred  []*Call           // to replicas that were Behind
	resendAt  time.Time
}

func newProposer(env Env, c Config, omit string, change scheduler.Change) *proposer {
	encode := func(e *protocol.Entry) (protocol.Signed, error) {
		return protocol.Signed{Body: protocol.Encode(e)}, nil
	}
	access := scheduler.NewAccess(entryName(env.Token), len(c.Replicas), env.Self, c.Nodes(), change, encode, env.Clock, env.Rand)
	access.FixReplicas()
	return &proposer{
		token: env.Token, config: c, omit: omit, access: access,
		values: map[string][]byte{}, responses: responses{}, calls: map[*Call]bool{},
	}
}

func (p *proposer) tick(now time.Time) []*Call {
	calls := p.translate(p.access.Tick(now))
	if now.Before(p.resendAt) {
		return calls
	}
	for _, call := range p.deferred {
		p.calls[call] = true
		calls = append(calls, call)
	}
	p.deferred = nil
	return calls
}

// answered ignores the calls of other proposers.
func (p *proposer) answered(now time.Time, c *Call, r *Response) []*Call {
	if !p.calls[c] || r == nil {
		return nil // the access takes no notice of a failure
	}
	delete(p.calls, c)
	p.responses[c.To] = r
	if r.is(Behind) {
		p.deferred = append(p.deferred, c)
		p.resendAt = now.Add(resendDelay)
	}
	if !r.is(Done) {
		return nil
	}
	payload := &protocol.Told{Promised: r.Promised}
	if entry := readEntry(r.Entry); entry != nil {
		payload.Entries = []protocol.Signed{{Body: r.Entry}}
		p.values[contentOf(entry)] = r.Value
	}
	return p.translate(p.access.Answered(now, scheduler.Reply{Ask: c.ask, Told: payload}))
}

func (p *proposer) translate(effects []scheduler.Effect) []*Call {
	var calls []*Call
	for _, effect := range effects {
		ask := effect.(scheduler.Ask)
		q := &Request{Op: ask.Question, Token: p.token, Config: &p.config, Ballot: ask.Ballot.At, Omit: p.omit}
		if ask.Question == scheduler.AskAccept {
			q.Entry = ask.Entry.Body
			q.Value = p.valueOf(readEntry(q.Entry))
			if p.config.Epoch == 0 {
				q.Replicas = p.config.Nodes()
			}
		}
		call := &Call{To: ask.To, Request: q, ask: ask}
		p.calls[call] = true
		p.deferred = nil // they belong to an earlier round
		calls = append(calls, call)
	}
	return calls
}

func (p *proposer) valueOf(entry *protocol.Entry) []byte { return p.values[contentOf(entry)] }

func (p *proposer) isDeleted() bool { return p.config.blocks(p.responses.count((*Response).missing)) }
