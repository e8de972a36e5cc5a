package gateway

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"net/http"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/internal/server/loopback"
	"github.com/meshnode/meshnode/protocol"
)

// dagScope selects how much of the target's DAG a CAR file contains. See
// https://specs.ipfs.tech/http-gateways/trustless-gateway/.
type dagScope string

const (
	scopeAll    dagScope = "all"
	scopeEntity dagScope = "entity" // a whole file, or a directory without its entries
	scopeBlock  dagScope = "block"
)

func parseScope(text string) (dagScope, error) {
	switch s := dagScope(text); s {
	case "":
		return scopeAll, nil
	case scopeAll, scopeEntity, scopeBlock:
		return s, nil
	}
	return "", loopback.Errorf(http.StatusBadRequest, "dag-scope must be block, entity or all, not %.50q", text)
}

// blocks returns the blocks under target that are in scope, in depth-first order. It returns nil
// if the scope is the whole DAG.
func (s dagScope) blocks(ctx context.Context, get dag.Getter, target protocol.CID) ([]protocol.CID, error) {
	switch {
	case s == scopeAll:
		return nil, nil
	case s == scopeBlock || target.Codec() != protocol.CodecDagPB:
		return []protocol.CID{target}, nil
	}
	read := &recordingGetter{Getter: get}
	file, err := unixfs.NewFS(ctx, read, target).Open(".")
	if err != nil {
		if len(read.cids) > 0 { // readable, but a symbolic link or not UnixFS
			return []protocol.CID{target}, nil
		}
		return nil, err
	}
	defer file.Close()
	dir, isDir := file.(fs.ReadDirFile)
	if !isDir {
		return nil, nil
	}

	// Listing even one entry reads every shard of the directory. It may then read the entry's own
	// block, which is out of scope and need not be available.
	entries, err := dir.ReadDir(1)
	var pathErr *fs.PathError
	switch {
	case errors.As(err, &pathErr) && pathErr.Path != ".", errors.Is(err, io.EOF) && pathErr == nil:
		return read.cids, nil
	case err != nil:
		return nil, err
	}
	first, err := entries[0].Info()
	if err != nil {
		return nil, err
	}
	if last := len(read.cids) - 1; read.cids[last] == cidOf(first) {
		return read.cids[:last], nil
	}
	return read.cids, nil
}
