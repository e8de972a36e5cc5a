package gateway

import (
	"context"
	"io/fs"
	"mime"
	"net/http"
	"net/url"
	"strings"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/internal/server/loopback"
	"github.com/meshnode/meshnode/protocol"
)

// format is the requested response format.
type format int

const (
	asContent format = iota // a file or a directory listing
	asBlock
	asCAR
)

// Media types of raw blocks and CAR files, and the prefix of all IPLD and IPFS types.
const (
	blockType = "application/vnd.ipld.raw"
	carType   = "application/vnd.ipld.car"
	ipldTypes = "application/vnd.ip"
)

// query is a parsed request.
type query struct {
	escapedPath string // the full path, escaped
	root        protocol.CID
	name        string // the path under root, in io/fs form
	directory   bool   // the path ends in a slash
	format      format
	scope       dagScope // for CAR files only
}

// parse validates a request without reading any block.
func parse(r *http.Request) (*query, error) {
	rest, found := strings.CutPrefix(r.URL.Path, Prefix)
	if !found {
		return nil, loopback.Errorf(http.StatusNotFound, "the path must begin with %sCID", Prefix)
	}
	text, name, _ := strings.Cut(rest, "/")
	root, err := protocol.ParseCID(text)
	if err != nil {
		return nil, loopback.Errorf(http.StatusBadRequest, "%.200q is %v", text, protocol.ErrCID)
	}
	q := &query{escapedPath: (&url.URL{Path: r.URL.Path}).EscapedPath(), root: root, directory: strings.HasSuffix(rest, "/")}
	if q.name = strings.TrimSuffix(name, "/"); q.name == "" {
		q.name = "."
	} else if !fs.ValidPath(q.name) || q.name == "." {
		return nil, loopback.Errorf(http.StatusBadRequest, "%.200q is not a valid path within a folder", name)
	}
	if q.format, err = negotiate(r); err != nil {
		return nil, err
	}
	q.scope, err = parseScope(r.URL.Query().Get("dag-scope"))
	return q, err
}

// negotiate returns the response format: the one in the query string, or else the first supported
// one in the Accept header.
func negotiate(r *http.Request) (format, error) {
	values := r.URL.Query()
	switch f := values.Get("format"); f {
	case "":
	case "raw":
		return asBlock, nil
	case "car":
		return asCAR, carVersion(values.Get("car-version"))
	default:
		return 0, loopback.Errorf(http.StatusNotAcceptable, "format=%.50s is not supported; use raw or car", f)
	}
	anything := false
	other := "" // a requested IPLD type that is not supported
	for part := range strings.SplitSeq(strings.Join(r.Header.Values("Accept"), ","), ",") {
		kind, params, err := mime.ParseMediaType(part)
		switch {
		case err != nil:
		case kind == blockType:
			return asBlock, nil
		case kind == carType:
			return asCAR, carVersion(params["version"])
		case strings.HasPrefix(kind, ipldTypes):
			other = kind
		case kind == "*/*":
			anything = true
		default:
			return asContent, nil
		}
	}
	if other != "" && !anything {
		return 0, loopback.Errorf(http.StatusNotAcceptable, "%.100s is not supported; use %s or %s", other, blockType, carType)
	}
	return asContent, nil
}

func carVersion(text string) error {
	if text != "" && text != "1" {
		return loopback.Errorf(http.StatusNotAcceptable, "only CAR version 1 is supported, not %.50s", text)
	}
	return nil
}

// resolved is the content that a query refers to.
type resolved struct {
	get       dag.Getter
	fs        *unixfs.FS // nil for a block or CAR request without a path
	cid       protocol.CID
	ancestors []protocol.CID // the blocks read while resolving the path, parents first
	// only lists the blocks that follow the ancestors in a CAR file. Nil means the whole DAG.
	only []protocol.CID
}

// resolve follows the query's path and reads the first block of its target.
func (h *handler) resolve(ctx context.Context, q *query) (*resolved, error) {
	read := &recordingGetter{Getter: h.source.Blocks(ctx, q.root)}
	out := &resolved{get: read.Getter, cid: q.root}
	if q.name == "." && q.format != asContent {
		_, err := read.Get(ctx, q.root)
		return out, err
	}
	if q.root.Codec() == protocol.CodecDagCBOR {
		return nil, loopback.Errorf(http.StatusNotAcceptable,
			"%s is a dag-cbor document, not a file or folder; request it with ?format=raw or ?format=car", q.root)
	}
	info, err := unixfs.NewFS(ctx, read, q.root).Stat(q.name)
	if err != nil {
		return nil, err
	}
	if q.format == asContent && info.Mode()&fs.ModeSymlink != 0 {
		return nil, loopback.Errorf(http.StatusForbidden, "%s is a symbolic link; the gateway does not follow links", q.name)
	}
	out.fs = unixfs.NewFS(ctx, read.Getter, q.root)
	out.ancestors = read.cids
	out.cid = info.Sys().(protocol.CID)
	return out, nil
}

// recordingGetter records which blocks were read.
type recordingGetter struct {
	dag.Getter
	cids []protocol.CID // the blocks that were read successfully, in order
}

func (t *recordingGetter) Get(ctx context.Context, c protocol.CID) ([]byte, error) {
	data, err := t.Getter.Get(ctx, c)
	if err == nil {
		t.cids = append(t.cids, c)
	}
	return data, err
}
