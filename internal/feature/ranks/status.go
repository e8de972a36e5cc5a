package ranks

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// slowRoundTrip is the round trip from which a link is reported. Collective operations wait for several.
	slowRoundTrip = 20 * time.Millisecond
	// maxDescribed limits the ranks in a Response.
	maxDescribed = 64
)

// Call asks a node for its ranks of a job.
var Call = protocol.Call[Request, Response]{Number: 62, Name: "ranks"}

// Request is the request of Call.
type Request struct {
	Job protocol.CID `cbor:"1,keyasint"`
}

// Bounded implements protocol.Question.
func (q Request) Bounded() bool { return q.Job.Defined() }

// Response is the response of Call.
type Response struct {
	protocol.Answerer
	Ranks []described `cbor:"2,keyasint,omitempty"`
}

// Bounded implements protocol.Answer.
func (a Response) Bounded() bool {
	return len(a.Ranks) <= maxDescribed && !slices.ContainsFunc(a.Ranks, described.isMalformed)
}

// described is a rank as its own node sees it.
type described struct {
	Attempt string        `cbor:"1,keyasint"` // its name
	Task    protocol.Key  `cbor:"2,keyasint"`
	Nodes   []peer.ID     `cbor:"3,keyasint,omitempty"` // set only for the first rank
	State   api.RankState `cbor:"4,keyasint"`
	Host    string        `cbor:"5,keyasint,omitempty"`
	Links   []poorLink    `cbor:"6,keyasint,omitempty"`
}

// poorLink is a relayed or slow link to a higher rank.
type poorLink struct {
	To        int           `cbor:"1,keyasint"`
	Relayed   bool          `cbor:"2,keyasint,omitempty"`
	RoundTrip time.Duration `cbor:"3,keyasint,omitempty"`
}

func (d described) isMalformed() bool {
	isBadID := func(id peer.ID) bool {
		_, err := peer.IDFromBytes([]byte(id))
		return err != nil
	}
	tooMany := max(len(d.Nodes), len(d.Links)) > protocol.MaxRanks
	tooLong := max(len(d.Attempt), len(d.State), len(d.Host)) > protocol.MaxText
	return tooMany || tooLong || slices.ContainsFunc(d.Nodes, isBadID)
}

// Describe is the handler of Call. Every member may see a job's status, so it checks no right.
func (s *Service) Describe(_ context.Context, _ peer.ID, q *Request) (*Response, error) {
	s.mu.Lock()
	ranks := slices.Collect(maps.Values(s.ranks))
	s.mu.Unlock()
	a := &Response{}
	for _, r := range ranks {
		if r.seat.request.Job != q.Job || len(a.Ranks) == maxDescribed {
			continue
		}
		state, host := r.describe()
		d := described{Attempt: r.attempt, Task: r.seat.request.Task, State: state, Host: host, Links: s.poorLinks(r.table)}
		if r.table.Rank == 0 {
			d.Nodes = r.table.Nodes
		}
		a.Ranks = append(a.Ranks, d)
	}
	return a, nil
}

func (s *Service) poorLinks(t table) (links []poorLink) {
	for to := t.Rank + 1; to < len(t.Nodes); to++ {
		if relayed, roundTrip := s.Peers.Route(t.Nodes[to]); relayed || roundTrip >= slowRoundTrip {
			links = append(links, poorLink{to, relayed, roundTrip})
		}
	}
	return links
}

// Attempts returns the attempts of a job whose first ranks are on the given nodes, in task order.
func (s *Service) Attempts(ctx context.Context, job protocol.CID, leaders []peer.ID) (attempts []api.Attempt) {
	answers := s.ask(ctx, job, leaders)
	var firsts []described
	others := map[peer.ID]bool{}
	for _, ranks := range answers {
		for _, d := range ranks {
			if len(d.Nodes) > 0 {
				firsts = append(firsts, d)
			}
			for _, id := range d.Nodes {
				others[id] = true
			}
		}
	}
	maps.DeleteFunc(others, func(id peer.ID, _ bool) bool { return slices.Contains(leaders, id) })
	maps.Copy(answers, s.ask(ctx, job, slices.Collect(maps.Keys(others))))
	slices.SortFunc(firsts, func(a, b described) int {
		return cmp.Or(cmp.Compare(a.Task.Index, b.Task.Index), cmp.Compare(a.Attempt, b.Attempt))
	})
	for _, first := range firsts {
		attempts = append(attempts, s.assemble(first, answers))
	}
	return attempts
}

// ask returns the ranks of each node that answers.
func (s *Service) ask(ctx context.Context, job protocol.CID, nodes []peer.ID) map[peer.ID][]described {
	var mu sync.Mutex
	answers := map[peer.ID][]described{}
	fanout.Each(len(nodes), nodes, func(_ int, id peer.ID) {
		if a, err := s.Peers.Ask(ctx, id, Request{job}); err == nil {
			mu.Lock()
			defer mu.Unlock()
			answers[id] = a.Ranks
		}
	})
	return answers
}

func (s *Service) assemble(first described, answers map[peer.ID][]described) api.Attempt {
	attempt := api.Attempt{Task: first.Task.String()}
	for i, id := range first.Nodes {
		rank := api.Rank{Rank: i, Node: id, NodeName: s.Peers.NameOf(id), State: api.RankUnreachable}
		ranks, answered := answers[id]
		if answered {
			rank.State = api.RankStarting
		}
		if at := slices.IndexFunc(ranks, func(d described) bool { return d.Attempt == first.Attempt }); at >= 0 {
			rank.State, rank.Host = ranks[at].State, ranks[at].Host
			for _, l := range ranks[at].Links {
				attempt.Links = append(attempt.Links, api.RankLink{From: i, To: l.To, Relayed: l.Relayed, RoundTrip: l.RoundTrip})
			}
		}
		attempt.Ranks = append(attempt.Ranks, rank)
	}
	return attempt
}
