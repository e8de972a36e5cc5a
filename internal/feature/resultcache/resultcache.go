// Package resultcache stores results that programs have computed, so that no member of the region
// computes them again. It backs the decorator meshnode.cache of the Python package.
//
// A result is an entry in the memo space, which expires by itself. A small result is stored in the
// entry, and a larger one in a file that is pinned for as long. A Cache is safe for concurrent use.
package resultcache

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/data/content"
	"github.com/meshnode/meshnode/internal/core/data/entries"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// MaxResult limits the size of one result.
	MaxResult = 1 << 30
	// maxInline is the largest result that is stored in its entry, which avoids a pin and a fetch.
	maxInline = 4 << 10
	// lifetime is how long a result's file is pinned. Entries of the memo space last as long.
	lifetime = 30 * 24 * time.Hour
	// parallelRemovals is how many results Clear removes at once.
	parallelRemovals = 16
	// prefix separates these entries from the memos of tasks, whose keys are hexadecimal.
	prefix = "cache/"
)

var validKey = regexp.MustCompile(`^[0-9a-f]{64}$`)

// record is the value of an entry.
type record struct {
	Data []byte `cbor:"1,keyasint,omitempty"`
	// File starts with the entry's key, so that no other entry or user has pinned the same file.
	File protocol.CID `cbor:"2,keyasint"`
}

// Cache is the result cache of a node's region. A result belongs to a function, which is any name,
// and has a key, which is a SHA-256 digest in hexadecimal.
type Cache struct {
	entries  *entries.Entries
	content  *content.Service
	replicas *replica.Service
}

// New returns a Cache.
func New(e *entries.Entries, c *content.Service, r *replica.Service) *Cache { return &Cache{e, c, r} }

func functionPrefix(function string) string {
	return fmt.Sprintf("%s%x/", prefix, sha256.Sum256([]byte(function)))
}

func entryName(function, key string) (protocol.EntryName, error) {
	if function == "" || !validKey.MatchString(key) {
		return protocol.EntryName{}, fmt.Errorf("%w: a cached result needs a function and a key of 64 hexadecimal digits", api.ErrInput)
	}
	return protocol.EntryName{Space: protocol.SpaceMemo, Key: functionPrefix(function) + key}, nil
}

// Get writes a result to w. It fails with api.ErrNoKey if there is none, and with api.ErrNotFound
// if no live node has its file.
func (c *Cache) Get(ctx context.Context, function, key string, w io.Writer) error {
	name, err := entryName(function, key)
	if err != nil {
		return err
	}
	e, err := c.entries.Read(ctx, name)
	if err != nil {
		return fmt.Errorf("looking up a cached result: %w", err)
	}
	var r record
	if e == nil || e.Deleted || protocol.Decode(e.Value, &r) != nil {
		return fmt.Errorf("%w: %s", api.ErrNoKey, key)
	}
	if r.File.Defined() {
		file, err := c.open(ctx, r.File, name.Key)
		if err == nil {
			_, err = io.Copy(w, file)
		}
		return replica.NotFound(r.File, err)
	}
	_, err = w.Write(r.Data)
	return err
}

// Put stores the size bytes of data as a result. It fails with api.ErrInput above MaxResult.
func (c *Cache) Put(ctx context.Context, function, key string, data io.Reader, size int64) error {
	name, err := entryName(function, key)
	if err != nil {
		return err
	}
	var r record
	switch {
	case size < 0 || size > MaxResult:
		return fmt.Errorf("%w: a cached result must have a known size of at most %d MiB", api.ErrInput, MaxResult>>20)
	case size <= maxInline:
		var small bytes.Buffer
		_, err = small.ReadFrom(&exactReader{data, size})
		r.Data = small.Bytes()
	default:
		r.File, err = c.content.Write(ctx, io.MultiReader(strings.NewReader(name.Key), &exactReader{data, size}), lifetime)
	}
	if err == nil {
		_, err = c.entries.Put(ctx, name, protocol.Encode(r))
	}
	if err != nil {
		return fmt.Errorf("caching a result: %w", err)
	}
	return nil
}

// Clear removes the results of a function, or all results if function is "", and returns their number.
func (c *Cache) Clear(ctx context.Context, function string) (int, error) {
	selected := prefix
	if function != "" {
		selected = functionPrefix(function)
	}
	all, err := c.entries.List(ctx, protocol.SpaceMemo, selected)
	if err != nil {
		return 0, fmt.Errorf("listing the cached results: %w", err)
	}
	var removed atomic.Int64
	err = fanout.Do(ctx, parallelRemovals, slices.Collect(maps.Values(all)), func(ctx context.Context, e *protocol.Entry) error {
		if e.Deleted {
			return nil
		}
		if err := c.remove(ctx, e); err != nil {
			return fmt.Errorf("removing a cached result: %w", err)
		}
		removed.Add(1)
		return nil
	})
	return int(removed.Load()), err
}

func (c *Cache) remove(ctx context.Context, e *protocol.Entry) error {
	_, err := c.entries.Change(ctx, e.EntryName, func(*protocol.Entry) (*protocol.Entry, error) {
		return &protocol.Entry{Deleted: true}, nil
	})
	var r record
	if err != nil || protocol.Decode(e.Value, &r) != nil || !r.File.Defined() {
		return err
	}
	// Any worker can write an entry, so it could name a file that a user has pinned.
	if _, err := c.open(ctx, r.File, e.Key); err != nil {
		return nil // a pin that is the cache's own expires
	}
	if err := c.content.Unpin(ctx, r.File); !errors.Is(err, api.ErrNotPinned) {
		return err
	}
	return nil
}

// open returns the result in the file of the entry with the given key.
func (c *Cache) open(ctx context.Context, root protocol.CID, key string) (io.Reader, error) {
	file, err := c.replicas.Open(ctx, root)
	if err != nil {
		return nil, err
	}
	head := make([]byte, len(key))
	if _, err := io.ReadFull(file, head); err != nil {
		return nil, err
	}
	if string(head) != key {
		return nil, fmt.Errorf("%w: %s holds another result", api.ErrNoKey, root)
	}
	return file, nil
}

// errTruncated is not io.ErrUnexpectedEOF, which a chunker takes for the end of its input.
var errTruncated = errors.New("the result is truncated")

// exactReader reads a given number of bytes, and fails if there are fewer.
type exactReader struct {
	r    io.Reader
	left int64
}

func (e *exactReader) Read(p []byte) (int, error) {
	if e.left == 0 {
		return 0, io.EOF
	}
	n, err := e.r.Read(p[:min(int64(len(p)), e.left)])
	if e.left -= int64(n); e.left > 0 && (errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)) {
		err = errTruncated
	}
	return n, err
}
