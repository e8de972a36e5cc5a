package register

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/register/consensus"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/protocol"
)

// maxRegisters bounds the records on one node, without tombstones. Each of those replaces a record, and
// expires.
const maxRegisters = 1024

var errDamaged = errors.New("the file of a register is damaged")

// records is this node's directory of records, with one file for each token.
type records struct {
	cluster  *cluster.Cluster
	dir      string
	serving  lifetime.Locks[string] // by token
	promises sync.Map               // token -> protocol.Stamp, for the registers used since the node started
	deleted  deletions

	indexed sync.Once
	mu      sync.Mutex
	index   map[string]consensus.Record // by token, without the values
}

// serve answers a request. Whatever it answers is on disk.
func (rs *records) serve(ctx context.Context, from peer.ID, q *consensus.Request) (*consensus.Response, error) {
	rs.indexed.Do(rs.readIndex)
	release, err := rs.serving.Hold(ctx, q.Token)
	if err != nil {
		return nil, err
	}
	defer release()
	record, err := rs.read(q.Token)
	if errors.Is(err, errDamaged) && q.Op == consensus.OpStatus {
		return &consensus.Response{Verdict: consensus.Damaged}, nil
	}
	if err != nil {
		return nil, err
	}
	if err := rs.admit(from, q, record == nil); err != nil {
		return nil, err
	}
	a := consensus.Acceptor{Self: rs.cluster.ID(), Now: time.Now(), NewSeat: rand.Uint64() | 1, Record: record}
	if promised, ok := rs.promises.Load(q.Token); ok {
		a.Promised = promised.(protocol.Stamp)
	}
	sender := consensus.Sender{
		ID: from, Works: rs.cluster.HasRole(from, protocol.RoleWork), Stores: rs.cluster.HasRole(from, protocol.RoleStore),
	}
	response, err := a.Serve(sender, q)
	if err != nil {
		return nil, err
	}
	if a.Changed {
		rs.promises.Delete(q.Token) // after a failed write, the ceiling is right for either file
		if err := rs.write(q.Token, a.Record); err != nil {
			return nil, err
		}
		if a.Record == nil || a.Record.Role == consensus.Tombstone {
			rs.deleted.add(a.Now, q.Token)
		}
	}
	response.Deleted = response.Missing && rs.deleted.has(a.Now, q.Token)
	if !a.Promised.IsZero() {
		rs.promises.Store(q.Token, a.Promised)
	}
	return response, nil
}

// admit fails if a request would make this node a replica, and it should not become one.
func (rs *records) admit(from peer.ID, q *consensus.Request, isNew bool) error {
	switch q.Op {
	case consensus.OpCreate:
		if err := rs.cluster.MaySubmit(from); err != nil {
			return err
		}
	case consensus.OpReserve:
		if rs.cluster.Leaving() {
			return fmt.Errorf("node %s is being drained", rs.cluster.Name())
		}
	default:
		return nil
	}
	if !isNew {
		return nil
	}
	held := 0
	for _, r := range rs.list() {
		if r.Role != consensus.Tombstone {
			held++
		}
	}
	if held >= maxRegisters {
		return fmt.Errorf("node %s already holds %d registers", rs.cluster.Name(), maxRegisters)
	}
	return errors.Join(os.MkdirAll(rs.dir, 0o700), disk.SyncDir(filepath.Dir(rs.dir)))
}

// read returns a record, or nil if it does not exist.
func (rs *records) read(token string) (*consensus.Record, error) {
	data, err := os.ReadFile(filepath.Join(rs.dir, token))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading a register: %w", err)
	}
	record, err := consensus.DecodeRecord(data)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errDamaged, err)
	}
	return record, nil
}

// write stores a record, or removes it if it is nil.
func (rs *records) write(token string, record *consensus.Record) (err error) {
	path := filepath.Join(rs.dir, token)
	if record == nil {
		err = errors.Join(os.Remove(path), disk.SyncDir(rs.dir))
	} else {
		err = disk.ReplaceFile(path, record.Encode(), true)
	}
	if err == nil {
		rs.note(token, record)
	}
	return err
}

// note updates the index.
func (rs *records) note(token string, record *consensus.Record) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if record == nil {
		delete(rs.index, token)
		return
	}
	summary := *record
	summary.Value = nil
	rs.index[token] = summary
}

// readIndex fills the index before the first write. It leaves out unreadable files, which do not vote.
func (rs *records) readIndex() {
	rs.index = map[string]consensus.Record{}
	files, _ := os.ReadDir(rs.dir) // it is created with the first record
	for _, file := range files {
		if !consensus.IsToken(file.Name()) {
			continue
		}
		if record, err := rs.read(file.Name()); err == nil {
			rs.note(file.Name(), record)
		}
	}
}

// list returns the records by token, without their values.
func (rs *records) list() map[string]consensus.Record {
	rs.indexed.Do(rs.readIndex)
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return maps.Clone(rs.index)
}

// load returns a record as it is on disk, or nil.
func (rs *records) load(ctx context.Context, token string) (*consensus.Record, error) {
	release, err := rs.serving.Hold(ctx, token) // a write that is not yet synced must not spread
	if err != nil {
		return nil, err
	}
	defer release()
	return rs.read(token)
}
