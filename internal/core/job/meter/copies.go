package meter

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// copiesDir, in a node's record, has a directory for each node of whose record it keeps a copy.
	copiesDir = "copies"
	// stampFile holds the stamp of a copy. In a node's own record, it shows that other nodes have a copy.
	stampFile = "stamp"
)

// stamp says how far a copy of a record goes. It is sent and stored after the pages, so a copy has all that it claims.
type stamp struct {
	At time.Time `cbor:"1,keyasint"` // when the copy was taken, by the clock of the record's node
	// IsFinal means that the node had stopped working in order to leave.
	IsFinal bool `cbor:"2,keyasint,omitempty"`
}

// copies holds this node's copies of the records of other nodes. A page or a stamp never replaces a later one.
type copies struct {
	own *Meter
	mu  sync.Mutex // serializes changes
}

// of returns the copy of a node's record, which need not exist.
func (c *copies) of(id peer.ID) *Meter {
	return &Meter{dir: filepath.Join(c.own.dir, copiesDir, id.String()), sync: c.own.sync, log: c.own.log}
}

// store adds a page, a stamp or both to a copy.
func (c *copies) store(q *keepRequest) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	record := c.of(q.Node)
	if q.Page != nil {
		old, _ := record.read(q.Day) // a damaged one is replaced
		if !q.Page.Until.Before(old.Until) {
			if err := record.write(q.Day, protocol.Encode(q.Page)); err != nil {
				return err
			}
		}
	}
	if q.Stamp == nil {
		return nil
	}

	old, hasStamp := record.stamp()
	if !hasStamp {
		c.prune()
	}
	if q.Stamp.At.Before(old.At) {
		return nil
	}
	return record.writeStamp(*q.Stamp)
}

// prune deletes the copies that are older than KeepFor.
func (c *copies) prune() {
	for _, id := range c.nodes() {
		if s, ok := c.of(id).stamp(); ok && time.Since(s.At) > KeepFor {
			_ = os.RemoveAll(c.of(id).dir) // the next new copy tries again
		}
	}
}

// nodes returns the nodes that have a copy here, in the order of their IDs as text.
func (c *copies) nodes() (ids []peer.ID) {
	entries, _ := os.ReadDir(filepath.Join(c.own.dir, copiesDir)) // it may not exist yet
	for _, e := range entries {
		if id, err := peer.Decode(e.Name()); err == nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// since answers a request for the sums of the copies.
func (c *copies) since(q *copiesRequest) *copiesResponse {
	a, size := &copiesResponse{}, 0
	for _, id := range c.nodes() {
		if id.String() <= q.After {
			continue
		}
		record := c.of(id)
		s, ok := record.stamp()
		if !ok {
			continue
		}
		amounts, damaged := record.Since(q.Since)
		size += 1 + len(amounts) + len(damaged)
		if size > maxSubmitters && len(a.Copies) > 0 {
			a.HasMore = true
			break
		}
		a.Copies = append(a.Copies, copied{Node: id, Stamp: s, Amounts: amounts, Damaged: damaged})
	}
	return a
}

// stamp returns the record's stamp, unless it is missing or damaged.
func (m *Meter) stamp() (s stamp, ok bool) {
	b, err := os.ReadFile(filepath.Join(m.dir, stampFile))
	if err != nil || protocol.Decode(b, &s) != nil {
		return stamp{}, false
	}
	return s, true
}

func (m *Meter) writeStamp(s stamp) error {
	if err := os.MkdirAll(m.dir, 0o700); err != nil {
		return err
	}
	if err := disk.ReplaceFile(filepath.Join(m.dir, stampFile), protocol.Encode(s), m.sync); err != nil {
		return fmt.Errorf("writing the stamp of a record of usage: %w", err)
	}
	return nil
}

// isCopied reports whether this node has ever sent its record to others.
func (m *Meter) isCopied() bool {
	_, err := os.Stat(filepath.Join(m.dir, stampFile))
	return !errors.Is(err, fs.ErrNotExist)
}
