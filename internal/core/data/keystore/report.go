package keystore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/keystore/voting"
)

const (
	// recoveryWait is how long a removal waits for the founding that it has made necessary.
	recoveryWait = 10 * time.Second
	recoveryPoll = 20 * time.Millisecond
)

func (s *Store) names(ids []peer.ID) (names []string) {
	for _, id := range ids {
		name := s.cfg.Mesh.NameOf(id)
		if name == id.String() {
			name = cmp.Or(s.cfg.Cluster.Marks().Of(id).Name, name)
		}
		names = append(names, name)
	}
	return names
}

// explain adds the reason to the error of an operation that has given up.
func (s *Store) explain(err error) error {
	if errors.Is(err, context.Canceled) {
		return cmp.Or(s.cfg.Group.Err(), err)
	}
	unavailable, ok := errors.AsType[*voting.UnavailableError](err)
	if !ok {
		return err
	}
	needed := strings.Join(s.names(unavailable.Needed), ", ")
	switch {
	case unavailable.Offline:
		return fmt.Errorf("%w: the keys need more of their nodes (offline: %s)", err, needed)
	case unavailable.IsFull:
		return fmt.Errorf("%w: the voters that hold the keys have no room (full: %s)", err, needed)
	case needed != "":
		return fmt.Errorf("%w: keys need all their voters (waiting for: %s)", err, needed)
	}
	return fmt.Errorf("%w: the voters that hold the keys are busy or being replaced; see meshnode doctor", err)
}

// Voters describes the voters as far as this node knows, without asking any other.
func (s *Store) Voters() api.Voters { return s.describe(s.node.Presume()) }

// Examine is like Voters, but asks the storing members.
func (s *Store) Examine(ctx context.Context) api.Voters {
	v := s.describe(s.node.Examine(ctx))
	if _, err := os.Stat(s.cfg.UnsyncedFile); err == nil {
		v.Unsynced = s.cfg.UnsyncedFile
	}
	return v
}

func (s *Store) describe(o voting.Outlook) api.Voters {
	v := api.Voters{
		Nodes: append([]string{}, s.names(o.Config.Nodes())...), Needed: s.names(o.Needed), Critical: s.names(o.Critical),
		Awaited: s.names(o.Awaited),
	}
	for _, voters := range o.Rivals {
		v.Rivals = append(v.Rivals, s.names(voters))
	}
	return v
}

// Recovery is called before a member is removed. The function that it returns is called afterward. That waits for a
// founding if the voters have lost their quorum, and returns nil otherwise.
func (s *Store) Recovery(ctx context.Context) func() *api.KeyRecovery {
	before := s.voter.Known()
	return func() *api.KeyRecovery {
		ctx, cancel := context.WithTimeout(ctx, recoveryWait)
		defer cancel()
		isRefounded := func(c *voting.Config) bool { return c.Epoch.Generation > before.Epoch.Generation }
		if before == nil || !s.node.Presume().IsLost && !isRefounded(s.voter.Known()) {
			return nil
		}

		o := s.node.Examine(ctx) // this node's epoch may be outdated
		for o.IsLost && len(o.Needed) == 0 && lifetime.Sleep(ctx, recoveryPoll) {
			o = s.node.Presume()
		}
		switch {
		case o.IsLost:
			return &api.KeyRecovery{Needed: s.names(o.Needed)}
		case !isRefounded(o.Config):
			return nil
		case o.Config.Recovered == 0:
			return &api.KeyRecovery{Done: true}
		}
		return &api.KeyRecovery{Done: true, LastWrite: time.UnixMicro(o.Config.Recovered).UTC()}
	}
}
