// Package register stores large values that stay linearizable in a partition, each on replicas of its own.
//
// Reads and swaps need a majority of a register's replicas. Its ID names the first ones, and never
// changes. They are replaced when their nodes are drained, removed or absent for long. Package
// consensus makes the decisions; this one gives it a disk, a network and a clock.
//
// A register serves its creator, and the members with the role work that know its ID. Those can
// already falsify the results of the creator's tasks. Members with the role store may move it.
//
// All methods are safe for concurrent use.
package register

import (
	"cmp"
	"context"
	crand "crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/register/consensus"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// callWait bounds an RPC that writes to a disk.
	callWait = 5 * rpc.CallWait
	// probeWait bounds each RPC of a Probe, for which a user waits.
	probeWait = 800 * time.Millisecond
)

// Config holds the dependencies of a Service. Cluster and Dir are required.
type Config struct {
	Cluster *cluster.Cluster
	Dir     string                            // where the records are stored
	Scale   func(time.Duration) time.Duration // shortens the grace period and the intervals in tests
	Logger  *slog.Logger
}

// Service is this node's replica of some registers, and its client for all.
type Service struct {
	cluster   *cluster.Cluster
	scale     func(time.Duration) time.Duration
	logger    *slog.Logger
	records   *records
	network   *network
	absences  absences
	epochs    epochs
	accessing lifetime.Locks[string] // by token; a node runs one Operation at a time
}

// New returns a Service and registers its RPCs. It starts nothing.
func New(cfg Config) *Service {
	s := &Service{
		cluster: cfg.Cluster,
		scale:   cfg.Scale,
		logger:  cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)),
		records: &records{cluster: cfg.Cluster, dir: cfg.Dir},
		network: &network{cluster: cfg.Cluster},
	}
	if s.scale == nil {
		s.scale = func(d time.Duration) time.Duration { return d }
	}
	rpc.Handle(cfg.Cluster.Wire, consensus.FirstEpochCall, s.serve)
	rpc.Handle(cfg.Cluster.Wire, consensus.EpochCall, s.serve)
	return s
}

func (s *Service) serve(ctx context.Context, from peer.ID, q *consensus.Request) (*consensus.Response, error) {
	if q.Op == consensus.OpLocate && q.Wide {
		return s.network.locateNearby(ctx, q.Token, cluster.StragglerWait), nil
	}
	return s.records.serve(ctx, from, q)
}

// Check fails with api.ErrInput if an ID is malformed, or if the member may not use that register.
func (s *Service) Check(id string, member peer.ID) error {
	_, first, err := parse(id)
	if err == nil && member != first.Creator && !s.cluster.HasRole(member, protocol.RoleWork) {
		return fmt.Errorf("%w: node %s did not create the register, and lacks the role work", api.ErrInput, member)
	}
	return err
}

// parse splits an ID, which is the token, the creator and the first replicas, separated by slashes.
func parse(id string) (token string, first consensus.Config, err error) {
	parts := strings.SplitN(id, "/", 2+protocol.DefaultCopies)
	var nodes []peer.ID
	for _, part := range parts[1:] {
		if node, err := peer.Decode(part); err == nil {
			nodes = append(nodes, node)
		}
	}
	if len(nodes) < max(2, len(parts)-1) || !consensus.IsToken(parts[0]) {
		return "", first, fmt.Errorf("%w: %.100q is not the ID of a register", api.ErrInput, id)
	}
	return parts[0], consensus.First(nodes[0], nodes[1:]), nil
}

// Create returns the ID of a new register, whose version and value are empty. Its replicas are three
// storing nodes, or all that support registers if there are fewer.
func (s *Service) Create(ctx context.Context) (string, error) {
	self := s.cluster.ID()
	if err := s.cluster.MaySubmit(self); err != nil {
		return "", fmt.Errorf("%w: %w", api.ErrInput, err)
	}
	token := crand.Text()
	id, count, failed := token+"/"+self.String(), 0, false
	failure := errors.New("no online node has the role store and a release with registers")
	for _, node := range consensus.Candidates(token, self, s.cluster.Storing()) {
		q := &consensus.Request{Op: consensus.OpCreate, Token: token}
		if r, err := rpc.Ask(ctx, s.cluster.Wire, node, q.RPC(), q, callWait); err != nil {
			if !isUnsupported(r) {
				failure, failed = err, true
			}
			continue
		}
		id += "/" + node.String()
		if count++; count == protocol.DefaultCopies {
			return id, nil
		}
	}
	if count == 0 || failed { // a brief outage must not leave the register with fewer replicas for good
		_ = s.Delete(ctx, id) // a replica that remains is empty
		return "", fmt.Errorf("%w: creating a register: %w", api.ErrUnreachable, failure)
	}
	return id, nil
}

// Delete frees a register. Once it has succeeded, no read or swap does. It fails with
// api.ErrUnreachable if too few replicas confirm, and should then be repeated.
func (s *Service) Delete(ctx context.Context, id string) error {
	if err := s.Check(id, s.cluster.ID()); err != nil {
		return err
	}
	deletion, err := run(ctx, s, id, callWait, consensus.NewDeletion)
	if err != nil {
		return err
	}
	return deletion.Err()
}

// Probe checks that a majority of a register's replicas responds. Any member may do so. It fails with
// api.ErrNotFound, api.ErrInput and *consensus.NoMajorityError.
func (s *Service) Probe(ctx context.Context, id string) error {
	probe, err := run(ctx, s, id, probeWait, consensus.NewProbe)
	if err != nil {
		return err
	}
	return probe.Err()
}

// Read returns a register's version and value. It fails with api.ErrNotFound once the register has
// been deleted, and with api.ErrUnreachable.
func (s *Service) Read(ctx context.Context, id string) (version string, value []byte, err error) {
	return s.access(ctx, id, consensus.NewRead)
}

// Swap stores a value if the register has the version old, and returns the new version. It fails
// like Read, with api.ErrChanged, and with api.ErrMaybe.
func (s *Service) Swap(ctx context.Context, id, old string, value []byte) (version string, err error) {
	if len(value) > consensus.MaxValue {
		return "", fmt.Errorf("%w: the value has %d bytes, but the limit is %d", api.ErrInput, len(value), consensus.MaxValue)
	}
	version, _, err = s.access(ctx, id, func(env consensus.Env, c consensus.Config) *consensus.Operation {
		return consensus.NewSwap(env, c, old, crand.Text(), value)
	})
	return version, err
}

func (s *Service) access(
	ctx context.Context, id string, start func(consensus.Env, consensus.Config) *consensus.Operation,
) (version string, value []byte, err error) {
	if err := s.Check(id, s.cluster.ID()); err != nil {
		return "", nil, err
	}
	token, _, _ := strings.Cut(id, "/")
	release, err := s.accessing.Hold(ctx, token)
	if err != nil {
		return "", nil, err
	}
	defer release()
	operation, err := run(ctx, s, id, callWait, start)
	if err != nil {
		return "", nil, err
	}
	return operation.Result()
}

// follower is a machine that finds the newest epoch.
type follower interface {
	consensus.Machine
	Config() consensus.Config
}

// run starts a machine in the newest epoch that this node has seen, and remembers where it ends. It fails
// if the ID is malformed or ctx is done.
func run[M follower](ctx context.Context, s *Service, id string, wait time.Duration, start func(consensus.Env, consensus.Config) M) (m M, err error) {
	token, first, err := parse(id)
	if err != nil {
		return m, err
	}
	m = start(s.network.env(token), s.epochs.newest(id, first))
	err = s.network.drive(ctx, m, wait)
	s.epochs.remember(id, m.Config())
	return m, err
}
