package storage

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// keysStateKey holds the voter's record of what its copy is.
	keysStateKey = "voter"
	// seatFile holds the result of Keys.Seat. It is outside the database, so that a backup lacks it.
	seatFile = "seat"
)

// Keys is a store's copy of the keys and locks of its region. Unlike Entries, it merges nothing: a write replaces
// a row. All methods are safe for concurrent use.
type Keys struct{ store *Store }

// Keys returns the store's copy of the keys.
func (s *Store) Keys() Keys { return Keys{s} }

func rowKey(n protocol.EntryName) []byte { return spaceKey(rowSpace, string(n.Space)+"\x00"+n.Key) }

// Seat returns a random number that stays the same for as long as the copy loses no flushed write. A new store,
// a restored backup and a rebuilt database each get another one.
func (k Keys) Seat() (uint64, error) {
	state, err := k.State()
	if err != nil {
		return 0, err
	}
	path := filepath.Join(k.store.dir, seatFile)
	seat, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	if state != nil && len(seat) == 8 {
		return binary.BigEndian.Uint64(seat), nil
	}

	seat = make([]byte, 8)
	rand.Read(seat)
	return binary.BigEndian.Uint64(seat), wrapFull(disk.ReplaceFile(path, seat, !k.store.volatile))
}

// State returns the state of the last Write, or nil.
func (k Keys) State() ([]byte, error) { return k.read(spaceKey(internalSpace, keysStateKey)) }

// Get returns the row of a name, which may be absent.
func (k Keys) Get(name protocol.EntryName) (protocol.Row, error) {
	row := protocol.Row{Name: name}
	value, err := k.read(rowKey(name))
	if value == nil {
		return row, err
	}
	return row, protocol.Decode(value, &row.Signed)
}

func (k Keys) read(key []byte) ([]byte, error) {
	release, err := k.store.use()
	if err != nil {
		return nil, err
	}
	defer release()
	value, err := k.store.meta.read(key)
	if errors.Is(err, ErrNotFound) {
		return nil, nil
	}
	return value, err
}

// Scan calls fn with the rows from a name on, in order, until fn returns false.
func (k Keys) Scan(from protocol.EntryName, fn func(protocol.Row) bool) error {
	release, err := k.store.use()
	if err != nil {
		return err
	}
	defer release()
	return k.store.meta.scan([]byte{rowSpace}, rowKey(from), func(key, value []byte) (bool, error) {
		space, name, _ := bytes.Cut(key[1:], []byte{0})
		row := protocol.Row{Name: protocol.EntryName{Space: protocol.Space(space), Key: string(name)}}
		if err := protocol.Decode(value, &row.Signed); err != nil {
			return false, err
		}
		return fn(row), nil
	})
}

// Write stores a state and rows in one atomic write, and removes the rows that are absent. It fails with ErrFull.
func (k Keys) Write(state []byte, rows []protocol.Row) error {
	release, err := k.store.use()
	if err != nil {
		return err
	}
	defer release()
	batch := k.store.meta.newBatch()
	defer batch.Close()

	err = batch.Set(spaceKey(internalSpace, keysStateKey), state, nil)
	for _, row := range rows {
		if row.IsAbsent() {
			err = errors.Join(err, batch.Delete(rowKey(row.Name), nil))
		} else {
			err = errors.Join(err, batch.Set(rowKey(row.Name), protocol.Encode(row.Signed), nil))
		}
	}
	if err != nil {
		return err
	}
	return k.store.entries.commit(batch) // keys may use the same reserve
}

// Sync is Store.SyncMeta.
func (k Keys) Sync() error { return k.store.SyncMeta() }

// IsFull reports whether only small writes can still succeed, and only for a while.
func (k Keys) IsFull() bool { return k.store.checkSpace(metaReserve) != nil }
