package keystore

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/keystore/voting"
	"github.com/meshnode/meshnode/protocol"
)

// Release 0.6.0 keeps keys among the entries. They stay there until every member has this release and the stationary
// storing ones are online. The first founding then fences the members and merges their entries, and each drops its own.
// A laptop that was away may have written keys that the founding has not seen. It is too late to apply them, because
// the keys may have been swapped since, so they go to a file.

var clearBackoff = backoff.Policy{First: time.Second, Max: time.Minute}

// HasLeftEntries reports whether this node has stopped treating keys as entries, which is permanent.
func (s *Store) HasLeftEntries() bool { return s.voter.Standing().HasLeftEntries() }

// findVoters reports whether the entries have refused an operation because the keys have moved.
func (s *Store) findVoters(ctx context.Context) bool {
	if !s.HasLeftEntries() && len(s.cfg.Cluster.Below(protocol.LevelVoters)) == 0 {
		s.node.Examine(ctx)
	}
	return s.HasLeftEntries()
}

func (s *Store) listEntries(ctx context.Context, prefix string) ([]*protocol.Entry, error) {
	byKey, err := s.cfg.Entries.ListLive(ctx, protocol.SpaceValues, prefix)
	var all []*protocol.Entry
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		if !byKey[key].Deleted {
			all = append(all, byKey[key])
		}
	}
	return all, err
}

// followEntries watches the entries. It returns nil once the keys have moved.
func (s *Store) followEntries(ctx context.Context, prefix string, each func(*protocol.Entry) error) error {
	following, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := lifetime.Start(following, func(ctx context.Context) {
		s.awaitStanding(ctx, (*voting.Standing).HasLeftEntries)
		cancel()
	})
	defer stop()
	err := s.cfg.Entries.Follow(following, protocol.SpaceValues, prefix, each)
	if ctx.Err() == nil && s.HasLeftEntries() {
		return nil
	}
	return err
}

// awaitStanding reports false if ctx ends before this node's standing meets a condition.
func (s *Store) awaitStanding(ctx context.Context, isMet func(*voting.Standing) bool) bool {
	for work := s.work.Next(); !isMet(s.voter.Standing()); work = s.work.Next() {
		if !lifetime.Await(ctx, work) {
			return false
		}
	}
	return true
}

// clearEntries drops the keys among this node's entries, once they are safe with the voters.
func (s *Store) clearEntries(ctx context.Context) {
	isSafe := func(self *voting.Standing) bool { // the founder's disk must not be the only one that has them
		stores := s.cfg.Cluster.Stores()
		isAlone := len(stores.Stationary) == 1 || len(stores.Stationary)+len(stores.Portable) <= 1
		return self.Known != nil && (self.Known.Epoch.Step > 0 || isAlone)
	}
	if !s.awaitStanding(ctx, isSafe) {
		return
	}
	for delay := clearBackoff.First; ; delay = clearBackoff.Next(delay) {
		err := s.dropEntries(ctx)
		if err == nil {
			return
		}
		s.cfg.Logger.Debug("failed to drop the keys of an earlier release", "error", err)
		if !lifetime.Sleep(ctx, delay) {
			return
		}
	}
}

func (s *Store) dropEntries(ctx context.Context) error {
	old := s.cfg.Entries.Voted()
	first, _, err := voting.ReadPage(old, voting.Range{})
	if err != nil || len(first) == 0 {
		return err
	}
	if !s.voter.Standing().WasMigrated() {
		if err := s.saveUnsynced(ctx, old); err != nil {
			return err
		}
	}
	if err := s.voter.Flush(); err != nil { // the node must not use its entries after a power failure either
		return err
	}
	return voting.EachPage(old, func(rows []protocol.Row) error {
		return errors.Join(old.Drop(rows), ctx.Err())
	})
}

// saveUnsynced adds the keys among this node's entries that the voters have never had to the file.
func (s *Store) saveUnsynced(ctx context.Context, old voting.Rows) error {
	listed, err := s.node.List(ctx, valueName(""))
	if err != nil {
		return err
	}
	current := map[protocol.EntryName]*protocol.Entry{}
	for _, entry := range listed {
		current[entry.EntryName] = entry
	}

	var lines []byte
	err = voting.EachPage(old, func(rows []protocol.Row) error {
		for _, row := range rows {
			isUnsynced, err := s.isUnsynced(ctx, row, current[row.Name])
			if err != nil {
				return err
			}
			if isUnsynced {
				lines = appendValue(lines, row)
			}
		}
		return nil
	})
	if err != nil || len(lines) == 0 {
		return err
	}

	earlier, err := os.ReadFile(s.cfg.UnsyncedFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	s.cfg.Logger.Warn("this node has written keys that the others never got; see meshnode doctor", "file", s.cfg.UnsyncedFile)
	return disk.ReplaceFile(s.cfg.UnsyncedFile, append(earlier, lines...), true)
}

// isUnsynced reports whether a row is a key whose history on the voters lacks it. Listed is their entry, unless that is deleted.
func (s *Store) isUnsynced(ctx context.Context, row protocol.Row, listed *protocol.Entry) (bool, error) {
	entry, err := row.Entry()
	if err != nil || entry.Space != protocol.SpaceValues {
		return false, err
	}
	if entry.Deleted && listed == nil {
		return false, nil
	}
	if listed == nil {
		listed, err = s.node.Read(ctx, row.Name)
	}
	return listed == nil || !listed.Knows(entry.Stamp), err
}

// appendValue appends a key as kv watch --json prints it.
func appendValue(lines []byte, row protocol.Row) []byte {
	entry, _ := row.Entry() // it was decoded before
	line, _ := json.Marshal(ValueOf(entry))
	return append(append(lines, line...), '\n')
}

// ValueOf returns a key as users see it.
func ValueOf(e *protocol.Entry) api.Value {
	return api.Value{Key: e.Key, Value: e.Value, At: time.UnixMicro(e.Stamp.At), By: e.Stamp.By, Deleted: e.Deleted}
}
