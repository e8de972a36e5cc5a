// Package backup copies a running node to a directory, from which it can start again; see datadir.Restore.
//
// The copy is like the node's directory after a crash at the beginning of the backup, without caches and working files.
// A later backup to the same place adds what is new, then replaces the database, and at last removes what is gone. If it
// is interrupted, the earlier backup therefore stays valid, except for the moment of that replacement. A
// datadir.Backup says whether the directory is complete, and no node starts from one that is not.
//
// The backup's disk needs only files and fsync: no links, modes or times. It may also stop answering. A thread that waits
// for such a disk can keep its whole process from exiting or restarting, and an open file there delays each child
// process. So the node never touches that disk. A child process, the writer, does, and asks the node for the blocks.
package backup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

const (
	// DefaultStall is far longer than a working disk needs for a block.
	DefaultStall = 10 * time.Second
	// maxAttempts bounds how often a backup starts over.
	maxAttempts = 3
)

// errOutdated means that the node has deleted a block of the snapshot before it was copied.
var errOutdated = errors.New("the node keeps deleting data before the disk has taken it; check the disk, and back up again")

// Source is a running node.
type Source struct {
	Node  peer.ID
	Dir   string
	Store *storage.Store
	// Stall is how long the store keeps its garbage for a backup that makes no progress. If the store then deletes a
	// block that the backup lacks, the backup starts over from a new snapshot.
	Stall time.Duration
	// Passphrase encrypts the keys on a disk without modes. If it is empty, a backup to such a disk fails.
	Passphrase string
}

// To backs the node up to a directory, which must be new, empty, or an earlier backup of the same node. Progress
// receives the blocks that are done, and their total. To returns soon after ctx is done, even if the disk hangs.
func (s Source) To(ctx context.Context, dir string, progress api.Progress) (api.BackedUp, error) {
	if strings.ContainsRune(dir, 0) { // the writer gets it as an argument
		return api.BackedUp{}, fmt.Errorf("%w: the name of a directory must not contain a NUL byte", api.ErrInput)
	}
	done := api.BackedUp{Dir: dir}
	err := errOutdated
	for attempt := 0; attempt < maxAttempts && errors.Is(err, errOutdated); attempt++ {
		err = s.Store.Snapshot(ctx, func(snapshot storage.Snapshot) error {
			return (&session{Source: s, snapshot: snapshot, progress: progress}).run(ctx, &done)
		})
	}
	if errors.Is(err, api.ErrInput) { // it names the directory
		return api.BackedUp{}, err
	}
	if err != nil {
		return api.BackedUp{}, fmt.Errorf("backing up to %s: %w", dir, err)
	}
	return done, nil
}

// session is the node's side of one attempt.
type session struct {
	Source
	snapshot storage.Snapshot
	progress api.Progress
	done     int // blocks
}

// run lets a writer copy the snapshot to result.Dir, and fills in the sizes.
func (s *session) run(ctx context.Context, result *api.BackedUp) error {
	target, err := filepath.Abs(result.Dir)
	if err != nil {
		return err
	}
	w, err := startWriter(s.Dir, s.snapshot.Database, target)
	if err != nil {
		return fmt.Errorf("starting the process that writes the backup: %w", err)
	}
	defer w.dismiss()
	defer context.AfterFunc(ctx, w.hangUp)()

	outcome, err := s.serve(ctx, w)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		return err
	}
	result.Bytes = outcome.Bytes
	result.CopiedBytes = outcome.CopiedBytes
	return outcome.err()
}

// serve answers the writer's requests until it reports its outcome.
func (s *session) serve(ctx context.Context, w *writerProcess) (*outcome, error) {
	stalled := time.AfterFunc(s.Stall, func() { s.snapshot.Retain(false) })
	defer stalled.Stop()
	if err := writeOrder(w.replies, order{Node: s.Node, Passphrase: s.Passphrase}, s.snapshot.Blocks); err != nil {
		return nil, w.failure(err)
	}

	for requests := bufio.NewReader(w.requests); ; {
		var q request
		if err := readMessage(requests, &q); err != nil {
			return nil, w.failure(err)
		}
		if q.Outcome != nil {
			return q.Outcome, nil
		}
		stalled.Reset(s.Stall)
		s.snapshot.Retain(s.done < len(s.snapshot.Blocks))

		data, isLost, err := s.answer(ctx, q)
		if err != nil {
			return nil, err
		}
		if err := writeReply(w.replies, data, isLost); err != nil {
			return nil, w.failure(err)
		}
	}
}

// answer handles one request, and returns the block that it asks for, if any.
func (s *session) answer(ctx context.Context, q request) (data []byte, isLost bool, err error) {
	if q.IsBlockDone {
		s.done++
		if s.progress != nil {
			s.progress(int64(s.done), int64(len(s.snapshot.Blocks)))
		}
	}
	if q.Block == nil {
		return nil, false, ctx.Err()
	}

	block := protocol.CID(q.Block)
	data, err = s.Store.Get(ctx, block)
	if !errors.Is(err, storage.ErrNotFound) {
		return data, false, err
	}
	if slices.Contains(s.Store.Integrity().Lost(), block) {
		return nil, true, nil
	}
	return nil, false, errOutdated
}
