package storage

import (
	"context"
	"encoding/base32"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
)

// listPageSize is the number of small blocks listed per iterator, so that a slow scan does not pin
// an old snapshot of the database.
const listPageSize = 1024

// eachBlock calls fn with the CID of every block.
func (r *rawBlocks) eachBlock(ctx context.Context, fn func(c protocol.CID) error) error {
	if err := r.eachSmallBlock(ctx, fn); err != nil {
		return err
	}
	return r.eachLargeBlock(ctx, fn, func(string) {})
}

// eachLargeBlock calls fn once with the CID of every other block, and other for each stray file.
func (r *rawBlocks) eachLargeBlock(ctx context.Context, fn func(c protocol.CID) error, other func(path string)) error {
	seen := map[protocol.CID]bool{}
	for _, leaf := range r.joined.Leaves() {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := fn(leaf.CID); err != nil {
			return err
		}
		seen[leaf.CID] = true
	}
	return r.eachBlockFile(ctx, func(_ string, c protocol.CID, _ fs.DirEntry) error {
		if seen[c] {
			return nil
		}
		return fn(c)
	}, other)
}

// eachSmallBlock calls fn with the CID of every block in the database.
func (r *rawBlocks) eachSmallBlock(ctx context.Context, fn func(c protocol.CID) error) error {
	return r.eachIn(ctx, smallSpace, fn)
}

// eachIn calls fn for every key of a key space whose keys are CIDs.
func (r *rawBlocks) eachIn(ctx context.Context, space byte, fn func(c protocol.CID) error) error {
	next := []byte{space}
	for next != nil {
		var page []protocol.CID
		err := r.meta.scan([]byte{space}, next, func(key, _ []byte) (bool, error) {
			page = append(page, protocol.CID(key[1:]))
			return len(page) < listPageSize, nil
		})
		if err != nil {
			return fmt.Errorf("listing blocks: %w", err)
		}
		next = nil
		for _, c := range page {
			if err := ctx.Err(); err != nil {
				return err
			}
			if err := fn(c); err != nil {
				return err
			}
		}
		if len(page) == listPageSize {
			next = append(spaceKey(space, string(page[len(page)-1])), 0)
		}
	}
	return nil
}

// eachBlockFile calls block for each block file, and other for each stray file among them.
func (r *rawBlocks) eachBlockFile(ctx context.Context, block func(path string, c protocol.CID, d fs.DirEntry) error, other func(path string)) error {
	top := filepath.Join(r.dir, BlocksDir)
	return filepath.WalkDir(top, func(path string, d fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil // removed during the walk
		case err != nil:
			return err
		case ctx.Err() != nil:
			return ctx.Err()
		case d.IsDir() && d.Name() == ".temp":
			return filepath.SkipDir
		case d.IsDir() || filepath.Dir(path) == top: // top-level files describe the sharding layout
			return nil
		}
		if c, ok := parseBlockFileName(d.Name()); ok && d.Type().IsRegular() {
			return block(path, c, d)
		}
		other(path)
		return nil
	})
}

// parseBlockFileName is the inverse of blockKey for a file name.
func parseBlockFileName(file string) (protocol.CID, bool) {
	name, isBlock := strings.CutSuffix(file, ".data")
	if !isBlock {
		return "", false
	}
	b, err := base32.StdEncoding.WithPadding(base32.NoPadding).DecodeString(name)
	if err != nil {
		return "", false
	}
	c, err := dag.CastCID(b)
	return c, err == nil
}
