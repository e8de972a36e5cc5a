// Package register stores values that stay linearizable in a partition, which keys do not.
//
// A register's replicas are chosen at its creation and never change, so any two majorities of them
// overlap. Reads and swaps run the CASPaxos of entries ([scheduler.Access]) among them. The entry
// holds only a random version, and the value travels beside it, so that it can be larger than a key's.
//
// A register serves its creator, and the members with the role work that know its ID. Those can
// already falsify the results of the creator's tasks.
//
// All methods are safe for concurrent use.
package register

import (
	"context"
	crand "crypto/rand"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/fanout"
	"github.com/meshnode/meshnode/internal/lifetime"
	"github.com/meshnode/meshnode/internal/net/cluster"
	"github.com/meshnode/meshnode/internal/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

const (
	// maxValue bounds a value, which must fit in one message.
	maxValue = 1792 << 10
	// callWait bounds an RPC that writes to a disk.
	callWait = 5 * rpc.CallWait
)

var (
	tokenPattern = regexp.MustCompile(`^[A-Z2-7]{26}$`) // that of rand.Text
	errDeleted   = fmt.Errorf("%w: the register has been deleted", api.ErrNotFound)
)

// Service is this node's replica of some registers, and its client for all.
type Service struct {
	cluster   *cluster.Cluster
	dir       string
	accessing lifetime.Locks[string] // by token; Access requires that a node runs one at a time
	serving   lifetime.Locks[string] // by token
	promises  sync.Map               // token -> protocol.Stamp, for the registers used since the node started
}

// New returns a Service that keeps its replicas in dir, and registers its RPC.
func New(c *cluster.Cluster, dir string) *Service {
	s := &Service{cluster: c, dir: dir}
	rpc.Handle(c.Wire, call, s.serve)
	return s
}

// address is a parsed ID. The ID is the token, the creator and the replicas, separated by slashes.
type address struct {
	token    string
	creator  peer.ID
	replicas []peer.ID
}

// Check fails with api.ErrInput if an ID is malformed, or if the member may not use that register.
func (s *Service) Check(id string, member peer.ID) error {
	_, err := s.parse(id, member)
	return err
}

func (s *Service) parse(id string, user peer.ID) (address, error) {
	parts := strings.SplitN(id, "/", 2+protocol.DefaultCopies)
	var nodes []peer.ID
	for _, part := range parts[1:] {
		if node, err := peer.Decode(part); err == nil {
			nodes = append(nodes, node)
		}
	}
	if len(nodes) < max(2, len(parts)-1) || !tokenPattern.MatchString(parts[0]) {
		return address{}, fmt.Errorf("%w: %.100q is not the ID of a register", api.ErrInput, id)
	}
	return address{parts[0], nodes[0], nodes[1:]}, s.allow(nodes[0], user)
}

func (s *Service) allow(creator, user peer.ID) error {
	if user != creator && !s.cluster.HasRole(user, protocol.RoleWork) {
		return fmt.Errorf("%w: node %s did not create the register, and lacks the role work", api.ErrInput, user)
	}
	return nil
}

// Create returns the ID of a new register, whose version and value are empty. Its replicas are three
// storing nodes, or all that support registers if there are fewer.
func (s *Service) Create(ctx context.Context) (string, error) {
	self := s.cluster.ID()
	if err := s.cluster.MaySubmit(self); err != nil {
		return "", fmt.Errorf("%w: %w", api.ErrInput, err)
	}
	token, storing := crand.Text(), s.cluster.Storing()
	candidates := scheduler.Rank(token, s.cluster.Others(storing))
	if slices.Contains(storing, self) { // last, because a register should outlive its creator
		candidates = append(candidates, self)
	}
	id, count, failed := token+"/"+self.String(), 0, false
	failure := errors.New("no online node has the role store and a release with registers")
	for _, node := range candidates {
		if r, err := rpc.Ask(ctx, s.cluster.Wire, node, call, &request{Op: opCreate, Token: token}, callWait); err != nil {
			if r == nil || r.Boot != 0 { // otherwise no handler has answered, as on an earlier release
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
	at, err := s.parse(id, s.cluster.ID())
	if err != nil {
		return err
	}
	var deleted atomic.Int32
	fanout.Each(len(at.replicas), at.replicas, func(_ int, node peer.ID) {
		if _, err := rpc.Ask(ctx, s.cluster.Wire, node, call, &request{Op: opDelete, Token: at.token}, callWait); err == nil {
			deleted.Add(1)
		}
	})
	if count := int(deleted.Load()); 2*count < len(at.replicas) {
		return fmt.Errorf("%w: %d of %d replicas responded", api.ErrUnreachable, count, len(at.replicas))
	}
	return nil
}

// Read returns a register's version and value. It fails with api.ErrNotFound once the register has
// been deleted, and with api.ErrUnreachable.
func (s *Service) Read(ctx context.Context, id string) (version string, value []byte, err error) {
	var values sync.Map
	entry, err := s.access(ctx, id, "", &values, nil)
	if err != nil || entry == nil {
		return "", nil, err
	}
	return string(entry.Value), valueOf(&values, entry), nil
}

// Swap stores a value if the register has the version old, and returns the new version. It fails
// like Read, with api.ErrChanged, and with api.ErrMaybe.
func (s *Service) Swap(ctx context.Context, id, old string, value []byte) (version string, err error) {
	if len(value) > maxValue {
		return "", fmt.Errorf("%w: the value has %d bytes, but the limit is %d", api.ErrInput, len(value), maxValue)
	}
	var values sync.Map
	version = crand.Text()
	values.Store(version, value)
	_, err = s.access(ctx, id, old, &values, func(current *protocol.Entry) (*protocol.Entry, error) {
		if current == nil && old != "" || current != nil && string(current.Value) != old {
			return nil, api.ErrChanged
		}
		return &protocol.Entry{Value: []byte(version)}, nil
	})
	return version, err
}

// access runs one read or change. It collects the replicas' values by version, except that of the
// version replaced, which a change never writes back.
func (s *Service) access(ctx context.Context, id, replaced string, values *sync.Map, change scheduler.Change) (*protocol.Entry, error) {
	at, err := s.parse(id, s.cluster.ID())
	if err != nil {
		return nil, err
	}
	release, err := s.accessing.Hold(ctx, at.token)
	if err != nil {
		return nil, err
	}
	defer release()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	// Replicas hear only from the proposer itself, so an entry needs no signature.
	encode := func(e *protocol.Entry) (protocol.Signed, error) {
		return protocol.Signed{Body: protocol.Encode(e)}, nil
	}
	a := scheduler.NewAccess(protocol.EntryName{Space: protocol.SpaceLocks, Key: at.token}, len(at.replicas), s.cluster.ID(),
		at.replicas, change, encode, s.cluster.Clock.Now, rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())))
	a.FixReplicas()
	var missing sync.Map // the set of replicas that lack the register
	err = s.cluster.Wire.Drive(ctx, a, func(ctx context.Context, ask scheduler.Ask) (scheduler.Reply, error) {
		q := &request{Op: ask.Question, Token: at.token, Ballot: ask.Ballot.At, Omit: replaced}
		if entry, err := protocol.ReadEntry(ask.Entry); err == nil && ask.Question == scheduler.AskAccept {
			q.Entry, q.Value, q.Replicas = ask.Entry.Body, valueOf(values, entry), at.replicas
		}
		r, err := rpc.Ask(ctx, s.cluster.Wire, ask.To, call, q, callWait)
		if err != nil {
			return scheduler.Reply{}, err
		}
		if r.Missing {
			missing.Store(ask.To, true)
			left := slices.DeleteFunc(slices.Clone(at.replicas), func(id peer.ID) bool { _, is := missing.Load(id); return is })
			if 2*len(left) <= len(at.replicas) {
				cancel(errDeleted)
			}
			return scheduler.Reply{}, errDeleted
		}
		told := &protocol.Told{Promised: r.Promised}
		if entry, err := protocol.ReadEntry(protocol.Signed{Body: r.Entry}); err == nil {
			values.LoadOrStore(string(entry.Value), r.Value)
			told.Entries = []protocol.Signed{{Body: r.Entry}}
		}
		return scheduler.Reply{Told: told}, nil
	})
	if err != nil {
		return nil, context.Cause(ctx)
	}
	return a.Result()
}

func valueOf(values *sync.Map, entry *protocol.Entry) []byte {
	found, _ := values.Load(string(entry.Value))
	value, _ := found.([]byte)
	return value
}
