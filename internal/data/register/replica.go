package register

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/disk"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

const (
	// maxRegisters bounds the replicas on one node.
	maxRegisters = 1024
	// reserveMicros is how far a record's ceiling exceeds the ballot that raised it.
	reserveMicros = 5_000_000

	opCreate scheduler.Question = "create"
	opDelete scheduler.Question = "delete"
)

var call = protocol.Call[request, response]{Number: 53, Name: "register"}

type request struct {
	Op     scheduler.Question `cbor:"1,keyasint"` // opCreate, opDelete, or a request of an Access
	Token  string             `cbor:"2,keyasint"`
	Ballot int64              `cbor:"3,keyasint,omitempty"` // its time; the sender is its other half
	Entry  []byte             `cbor:"4,keyasint,omitempty"`
	Value  []byte             `cbor:"5,keyasint,omitempty"`
	Omit   string             `cbor:"6,keyasint,omitempty"` // a version whose value the proposer does not need
	// Replicas accompanies a value, so that a replica knows whether it may leave the mesh.
	Replicas []peer.ID `cbor:"7,keyasint,omitempty"`
}

func (q request) Bounded() bool {
	return tokenPattern.MatchString(q.Token) && len(q.Value) <= maxValue && len(q.Entry) <= protocol.MaxEntryValue &&
		len(q.Replicas) <= protocol.DefaultCopies
}

type response struct {
	protocol.Answerer
	Missing  bool            `cbor:"20,keyasint,omitempty"`
	Promised *protocol.Stamp `cbor:"21,keyasint,omitempty"`
	Entry    []byte          `cbor:"22,keyasint,omitempty"`
	Value    []byte          `cbor:"23,keyasint,omitempty"`
}

func (r response) Bounded() bool { return len(r.Value) <= maxValue }

// record is the file of a replica. A node without the file never votes, so a deletion needs no tombstone.
type record struct {
	Creator peer.ID `cbor:"1,keyasint"`
	// Ceiling exceeds the time of every promised ballot, and replaces the promise after a restart. Most
	// promises therefore need no write.
	Ceiling  int64     `cbor:"2,keyasint"`
	Entry    []byte    `cbor:"3,keyasint"`
	Value    []byte    `cbor:"4,keyasint"`
	Replicas []peer.ID `cbor:"5,keyasint,omitempty"`
}

// serve is the Paxos acceptor. Whatever it answers is on disk.
func (s *Service) serve(ctx context.Context, from peer.ID, q *request) (*response, error) {
	release, err := s.serving.Hold(ctx, q.Token)
	if err != nil {
		return nil, err
	}
	defer release()
	path := filepath.Join(s.dir, q.Token)
	data, err := os.ReadFile(path)
	var r record
	switch missing := errors.Is(err, fs.ErrNotExist); {
	case missing && q.Op == opCreate:
		return nil, s.create(path, from)
	case missing:
		return &response{Missing: true}, nil
	case err == nil:
		err = protocol.DecodeMessageInto(data, &r)
	}
	if err != nil {
		return nil, fmt.Errorf("reading a register: %w", err)
	}
	if err := s.allow(r.Creator, from); err != nil {
		return nil, err
	}
	known, _ := s.promises.LoadOrStore(q.Token, protocol.Stamp{At: r.Ceiling, By: s.cluster.ID()})
	promised, ballot := known.(protocol.Stamp), protocol.Stamp{At: q.Ballot, By: from}
	switch order := ballot.Compare(promised); {
	case q.Op == opDelete:
		s.promises.Delete(q.Token)
		return nil, errors.Join(os.Remove(path), disk.SyncDir(s.dir))
	case q.Op == scheduler.AskPromise && order == 0:
		promised.At++ // a refusal, because a second access with this ballot could write another value
	case q.Op == scheduler.AskPromise && order > 0, q.Op == scheduler.AskAccept && order >= 0:
		if q.Op == scheduler.AskAccept {
			r.Entry, r.Value, r.Replicas = q.Entry, q.Value, q.Replicas
		}
		if q.Op == scheduler.AskAccept || ballot.At >= r.Ceiling {
			r.Ceiling = ballot.At + reserveMicros
			if err := disk.ReplaceFile(path, protocol.Encode(r), true); err != nil {
				return nil, err
			}
		}
		promised = ballot
		s.promises.Store(q.Token, promised)
	}
	answer := &response{Promised: &promised}
	if entry, err := protocol.ReadEntry(protocol.Signed{Body: r.Entry}); err == nil && q.Op != scheduler.AskAccept {
		if answer.Entry = r.Entry; string(entry.Value) != q.Omit {
			answer.Value = r.Value
		}
	}
	return answer, nil
}

func (s *Service) create(path string, creator peer.ID) error {
	if err := errors.Join(s.cluster.MaySubmit(creator), os.MkdirAll(s.dir, 0o700), disk.SyncDir(filepath.Dir(s.dir))); err != nil {
		return err
	}
	if held, _ := os.ReadDir(s.dir); len(held) >= maxRegisters {
		return fmt.Errorf("node %s already holds %d registers", s.cluster.Name(), maxRegisters)
	}
	return disk.ReplaceFile(path, protocol.Encode(record{Creator: creator}), true)
}

// Dependent counts the registers that would lack a majority without this node. Draining nodes do not
// count toward it, and neither does a replica here that cannot be read, since it does not vote.
func (s *Service) Dependent() (count int) {
	staying := s.cluster.Others(s.cluster.Storing())
	files, _ := os.ReadDir(s.dir) // it is created with the first replica
	for _, file := range files {
		var r record
		data, err := os.ReadFile(filepath.Join(s.dir, file.Name()))
		if err != nil || !tokenPattern.MatchString(file.Name()) || protocol.DecodeMessageInto(data, &r) != nil {
			continue
		}
		all := len(r.Replicas)
		left := len(slices.DeleteFunc(r.Replicas, func(id peer.ID) bool { return !slices.Contains(staying, id) }))
		if all > 0 && 2*left <= all {
			count++
		}
	}
	return count
}
