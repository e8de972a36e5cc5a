package ipfs

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// MaxBlocks limits the total number of published blocks. Each takes about 100 bytes of memory, and
// the limit allows a terabyte of files.
const MaxBlocks = 1 << 20

const (
	// cidBytes is the length of a CID, and rowBytes that of a CID and a size.
	cidBytes = 36
	rowBytes = cidBytes + 4
	// partBytes limits the value stored under one key.
	partBytes = rowBytes << 16
	// reopenAfter is how old a DAG's Getter must be before a missing block causes its holders to be
	// looked up again.
	reopenAfter = 10 * time.Second
)

var (
	// ErrTooMany means that more than MaxBlocks blocks would be published.
	ErrTooMany = fmt.Errorf("more than %d blocks would be published; unpublish something", MaxBlocks)
)

// Meta is a persistent key-value store for small values. *storage.Store implements it.
type Meta interface {
	PutMeta(key string, value []byte) error
	GetMeta(key string) ([]byte, error)
	DeleteMeta(key string) error
	ListMeta(prefix string, fn func(key string, value []byte) error) error
}

// Publication is a DAG that is served to IPFS nodes. See [api.Publication].
type Publication = api.Publication

// Key prefixes. A DAG is published if it has a key under dagKeys. The keys under setKeys hold its
// block list, in parts.
const (
	dagKeys = "ipfs/dag/"
	setKeys = "ipfs/set/"
)

func setKey(root protocol.CID, part int) string {
	return fmt.Sprintf("%s%s/%04d", setKeys, root, part)
}

// record is the value under a DAG's key.
type record struct {
	At     int64 `cbor:"1,keyasint"` // microseconds since 1970
	Blocks int   `cbor:"2,keyasint"`
	Bytes  int64 `cbor:"3,keyasint"`
}

// dag is a published DAG.
type dag struct {
	Publication
	rows string // CIDs and sizes of its blocks

	mu     sync.Mutex // guards what follows
	get    storage.Getter
	opened time.Time
}

// all calls each for every block.
func (d *dag) all(each func(c protocol.CID, size int)) {
	for at := 0; at < len(d.rows); at += rowBytes {
		each(protocol.CID(d.rows[at:at+cidBytes]), int(binary.BigEndian.Uint32([]byte(d.rows[at+cidBytes:at+rowBytes]))))
	}
}

// read reads a block of the DAG. If that fails, it looks up the holders again.
func (d *dag) read(ctx context.Context, open func(context.Context, protocol.CID) storage.Getter, c protocol.CID) ([]byte, error) {
	get, fresh := d.getter(ctx, open, time.Time{})
	data, err := get.Get(ctx, c)
	if err == nil || fresh || ctx.Err() != nil {
		return data, err
	}
	if get, fresh = d.getter(ctx, open, time.Now().Add(-reopenAfter)); fresh {
		return get.Get(ctx, c)
	}
	return nil, err
}

// getter returns a Getter for the DAG that was opened no earlier than since.
func (d *dag) getter(ctx context.Context, open func(context.Context, protocol.CID) storage.Getter, since time.Time) (get storage.Getter, fresh bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.get == nil || d.opened.Before(since) {
		d.get, d.opened, fresh = open(ctx, d.CID), time.Now(), true
	}
	return d.get, fresh
}

// published is the set of published DAGs.
type published struct {
	meta Meta

	changing sync.Mutex // serializes changes to meta
	mu       sync.RWMutex
	dags     map[protocol.CID]*dag
	index    map[protocol.CID]blockRef // of every block
	rows     int                       // total over all DAGs; a shared block counts once per DAG
}

// blockRef is a block's DAG and size.
type blockRef struct {
	in   *dag
	size uint32
}

// loadPublished loads the publications of earlier runs. It skips damaged records, since they can be
// published again.
func loadPublished(meta Meta, log *slog.Logger) (*published, error) {
	p := &published{meta: meta, dags: map[protocol.CID]*dag{}, index: map[protocol.CID]blockRef{}}
	err := meta.ListMeta(dagKeys, func(key string, value []byte) error {
		d, err := readDAG(meta, strings.TrimPrefix(key, dagKeys), value)
		if err == nil && p.rows+d.Blocks > MaxBlocks {
			err = ErrTooMany
		}
		if err != nil {
			log.Warn("cannot load a published DAG; publish it again", "key", key, "error", err)
			return nil
		}
		p.insert(d)
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("loading the published DAGs: %w", err)
	}
	return p, nil
}

func readDAG(meta Meta, text string, value []byte) (*dag, error) {
	root, err := protocol.ParseCID(text)
	if err != nil {
		return nil, err
	}
	var r record
	if err := protocol.Decode(value, &r); err != nil {
		return nil, err
	}
	if r.Blocks < 1 || r.Blocks > MaxBlocks {
		return nil, fmt.Errorf("%d blocks", r.Blocks)
	}
	var rows strings.Builder
	for part := 0; rows.Len() < r.Blocks*rowBytes; part++ {
		b, err := meta.GetMeta(setKey(root, part))
		if err != nil {
			return nil, err
		}
		if len(b) == 0 {
			return nil, errors.New("a part of it is empty")
		}
		rows.Write(b)
	}
	if rows.Len() != r.Blocks*rowBytes {
		return nil, fmt.Errorf("%d bytes for %d blocks", rows.Len(), r.Blocks)
	}
	return &dag{CID: root, Blocks: r.Blocks, Bytes: r.Bytes, At: time.UnixMicro(r.At), rows: rows.String()}, nil
}

// insert starts serving a DAG.
func (p *published) insert(d *dag) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dags[d.CID] = d
	p.rows += d.Blocks
	d.all(func(c protocol.CID, size int) { p.index[c] = blockRef{d, uint32(size)} })
}

// find returns a DAG that a block belongs to, and the block's size.
func (p *published) find(c protocol.CID) (*dag, int, bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	at, ok := p.index[c]
	return at.in, int(at.size), ok
}

// remaining returns how many more blocks may be published.
func (p *published) remaining() int {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return MaxBlocks - p.rows
}

func (p *published) list() []Publication {
	p.mu.RLock()
	defer p.mu.RUnlock()
	out := []Publication{}
	for _, d := range p.dags {
		out = append(out, d.Publication)
	}
	slices.SortFunc(out, func(a, b Publication) int { return strings.Compare(string(a.CID), string(b.CID)) })
	return out
}

// walk reads a DAG and lists its blocks.
func (p *published) walk(ctx context.Context, get storage.Getter, root protocol.CID) (*dag, error) {
	d, room := &dag{CID: root}, p.remaining()
	var rows []byte
	err := storage.Walk(ctx, get, root, func(c protocol.CID, data []byte) error {
		if d.Blocks++; d.Blocks > room {
			return ErrTooMany
		}
		d.Bytes += int64(len(data))
		rows = append(rows, c...)
		rows = binary.BigEndian.AppendUint32(rows, uint32(len(data)))
		return nil
	})
	d.rows = string(rows)
	return d, err
}

// add persists a walked DAG and starts serving it.
func (p *published) add(d *dag, now time.Time) (Publication, error) {
	p.changing.Lock()
	defer p.changing.Unlock()
	p.mu.RLock()
	is := p.dags[d.CID]
	p.mu.RUnlock()
	switch {
	case is != nil:
		return is.Publication, nil
	case d.Blocks > p.remaining():
		return Publication{}, ErrTooMany
	}
	d.At = now.Truncate(time.Microsecond)
	part := 0
	for rows := range slices.Chunk([]byte(d.rows), partBytes) {
		if err := p.meta.PutMeta(setKey(d.CID, part), rows); err != nil {
			return Publication{}, err
		}
		part++
	}
	if err := p.meta.PutMeta(dagKeys+d.CID.String(), protocol.Encode(record{d.At.UnixMicro(), d.Blocks, d.Bytes})); err != nil {
		return Publication{}, err
	}
	p.insert(d)
	return d.Publication, nil
}

// remove stops serving a DAG. Blocks that other DAGs share are still served.
func (p *published) remove(root protocol.CID) error {
	p.changing.Lock()
	defer p.changing.Unlock()
	p.mu.RLock()
	d := p.dags[root]
	p.mu.RUnlock()
	if d == nil {
		return fmt.Errorf("%w: %s", api.ErrNotPublished, root)
	}
	if err := p.meta.DeleteMeta(dagKeys + root.String()); err != nil {
		return err
	}
	p.drop(d)
	for part := range (len(d.rows) + partBytes - 1) / partBytes {
		if err := p.meta.DeleteMeta(setKey(root, part)); err != nil {
			return err
		}
	}
	return nil
}

// drop removes a DAG from the index and reassigns its shared blocks to other DAGs.
func (p *published) drop(gone *dag) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.dags, gone.CID)
	p.rows -= gone.Blocks
	gone.all(func(c protocol.CID, _ int) { delete(p.index, c) })
	for _, d := range p.dags {
		d.all(func(c protocol.CID, size int) {
			if _, is := p.index[c]; !is {
				p.index[c] = blockRef{d, uint32(size)}
			}
		})
	}
}

// Publish reads every block of the DAG under root and then serves it to IPFS nodes. It returns
// ErrTooMany or the error from reading.
func (h *Host) Publish(ctx context.Context, root protocol.CID) (Publication, error) {
	d, err := h.published.walk(ctx, h.cfg.Open(ctx, root), root)
	if err != nil {
		return Publication{}, err
	}
	return h.published.add(d, time.Now())
}

// Unpublish stops serving a DAG, or returns api.ErrNotPublished.
func (h *Host) Unpublish(root protocol.CID) error { return h.published.remove(root) }

// Published returns the published DAGs, sorted by CID.
func (h *Host) Published() []Publication { return h.published.list() }
