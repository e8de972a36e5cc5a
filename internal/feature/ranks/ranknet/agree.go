package ranknet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// On the hosts' network, the nodes exchange two rounds of messages through the first rank's node: their offers,
// and then which offered addresses each has reached. All of them then make the same choice.

const (
	// agreeTimeout leaves room for an outage after the last node has joined.
	agreeTimeout = 2*protocol.Grace + 10*time.Second
	// maxMessage has room for the offers of all nodes.
	maxMessage = 1 << 20
)

// agree chooses the ranks' addresses together with the other nodes.
func (n *Network) agree(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, agreeTimeout)
	defer cancel()
	defer context.AfterFunc(n.group.Context(), cancel)()
	candidates, err := n.service.candidates(n.cfg.Rank)
	if err != nil {
		return fmt.Errorf("listing the machine's addresses: %w", err)
	}
	beacon, err := openBeacon(candidates)
	if err != nil {
		return err
	}
	defer beacon.close()
	star := &star{cfg: &n.cfg, links: map[int]*link{}}
	defer star.close()
	if err := star.connect(ctx, n); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, star.abort)()

	offers, err := gather(star, beacon.offer)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(offers, offer.isMalformed) {
		return errors.New("a node of the job offered malformed addresses")
	}
	reached, err := gather(star, probe(ctx, offers, n.cfg.Rank))
	if err != nil {
		return err
	}
	chosen, err := choose(n.cfg.Nodes, offers, reached)
	if err != nil {
		return err
	}
	for _, c := range chosen {
		n.hosts = append(n.hosts, Host{Name: c.Prefix.Addr().String(), Address: c.Prefix.Addr()})
	}
	n.port = offers[0].FreePort
	n.setup.Env = hostEnv(chosen, n.cfg.Rank, hasRDMA())
	return nil
}

// star connects the first rank's node with each other node.
type star struct {
	cfg   *Config
	links map[int]*link // by the rank at the other end
}

func (s *star) connect(ctx context.Context, n *Network) error {
	if s.cfg.Rank != 0 {
		l, err := n.service.dial(ctx, s.cfg, 0)
		if err != nil {
			return s.failure(0, err)
		}
		s.links[0] = l
		return nil
	}
	for rank := 1; rank < len(s.cfg.Nodes); {
		if s.links[rank] != nil {
			rank++
			continue
		}
		select {
		case c := <-n.arrived:
			if c.rank == 0 || s.links[c.rank] != nil {
				c.Abort()
			} else {
				s.links[c.rank] = c.link
			}
		case <-ctx.Done():
			return s.failure(rank, ctx.Err())
		}
	}
	return nil
}

func (s *star) failure(rank int, err error) error {
	return fmt.Errorf("exchanging addresses with node %s: %w", s.cfg.Nodes[rank].Name, err)
}

// close still delivers what was sent.
func (s *star) close() {
	for _, l := range s.links {
		l.Close()
	}
}

func (s *star) abort() {
	for _, l := range s.links {
		l.Abort()
	}
}

// gather returns the values of all nodes, by rank.
func gather[T any](s *star, own T) (all []T, err error) {
	if s.cfg.Rank != 0 {
		if err = s.links[0].send(own); err == nil {
			err = s.links[0].receive(&all, maxMessage)
		}
		if err == nil && len(all) != len(s.cfg.Nodes) {
			err = errors.New("it counts other ranks")
		}
		if err != nil {
			return nil, s.failure(0, err)
		}
		return all, nil
	}
	all = make([]T, len(s.cfg.Nodes))
	all[0] = own
	for rank, l := range s.links {
		if err := l.receive(&all[rank], maxMessage/protocol.MaxRanks); err != nil {
			return nil, s.failure(rank, err)
		}
	}
	for rank, l := range s.links {
		if err := l.send(all); err != nil {
			return nil, s.failure(rank, err)
		}
	}
	return all, nil
}
