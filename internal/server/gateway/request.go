package gateway

import (
	"context"
	"io/fs"
	"mime"
	"net/http"
	"net/url"
	"strings"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// format is the form in which something is asked for.
type format int

const (
	asContent format = iota // a file, or a page about a folder
	asBlock
	asCAR
)

// The media types of blocks and CAR files, and what begins those of other tools.
const (
	blockType = "application/vnd.ipld.raw"
	carType   = "application/vnd.ipld.car"
	ipldTypes = "application/vnd.ip"
)

// query is a request, understood.
type query struct {
	shown  string // the whole path, escaped
	root   protocol.CID
	name   string // of what is asked for under the root, as package io/fs has it
	folder bool   // the path ends in a slash
	format format
	alone  bool // of a CAR file: without what is beneath
}

// parse understands a request. What is refused here needs no block.
func parse(r *http.Request) (*query, error) {
	rest, found := strings.CutPrefix(r.URL.Path, Prefix)
	if !found {
		return nil, refuse(http.StatusNotFound, "what is served here begins with %sCID", Prefix)
	}
	text, name, _ := strings.Cut(rest, "/")
	root, err := protocol.ParseCID(text)
	if err != nil {
		return nil, refuse(http.StatusBadRequest, "%.200q is %v", text, protocol.ErrCID)
	}
	q := &query{shown: (&url.URL{Path: r.URL.Path}).EscapedPath(), root: root, folder: strings.HasSuffix(rest, "/")}
	if q.name = strings.TrimSuffix(name, "/"); q.name == "" {
		q.name = "."
	} else if !fs.ValidPath(q.name) || q.name == "." {
		return nil, refuse(http.StatusBadRequest, "%.200q is no path within a folder", name)
	}
	if q.format, err = negotiate(r); err != nil {
		return nil, err
	}
	return q, q.scope(r.URL.Query().Get("dag-scope"))
}

// scope takes how much of a DAG a CAR file shall have. An entity is a file, or a folder
// without its files: for it all is given, which holds it.
func (q *query) scope(text string) error {
	switch text {
	case "", "all", "entity":
	case "block":
		q.alone = true
	default:
		return refuse(http.StatusBadRequest, "dag-scope is block, entity or all, not %.50q", text)
	}
	return nil
}

// negotiate finds the format that a request is for: the one in its query, else the
// first in its Accept header that is served.
func negotiate(r *http.Request) (format, error) {
	values := r.URL.Query()
	switch f := values.Get("format"); f {
	case "":
	case "raw":
		return asBlock, nil
	case "car":
		return asCAR, carVersion(values.Get("car-version"))
	default:
		return 0, refuse(http.StatusNotAcceptable, "format=%.50s is not served; raw and car are", f)
	}
	anything := false
	other := "" // a type of IPLD that is asked for in vain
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
		return 0, refuse(http.StatusNotAcceptable, "%.100s is not served; %s and %s are", other, blockType, carType)
	}
	return asContent, nil
}

func carVersion(text string) error {
	if text != "" && text != "1" {
		return refuse(http.StatusNotAcceptable, "CAR files are of version 1 here, not %.50s", text)
	}
	return nil
}

// found is what a query is for.
type found struct {
	get storage.Getter
	fs  *storage.FS // nil for what has no content but itself
	cid protocol.CID
	way []protocol.CID // blocks that were read to get here, each under one before it
}

// resolve walks down to what is asked for, and reads its first block.
func (h *handler) resolve(ctx context.Context, q *query) (*found, error) {
	read := &trail{Getter: h.source.Blocks(ctx, q.root)}
	out := &found{get: read.Getter, cid: q.root}
	if q.name == "." && q.format != asContent {
		_, err := read.Get(ctx, q.root)
		return out, err
	}
	if q.root.Codec() == protocol.CodecDagCBOR {
		return nil, refuse(http.StatusNotAcceptable, "%s is a document, and neither a file nor a folder; ask for it with ?format=raw or ?format=car", q.root)
	}
	info, err := storage.NewFS(ctx, read, q.root).Stat(q.name)
	if err != nil {
		return nil, err
	}
	if q.format == asContent && info.Mode()&fs.ModeSymlink != 0 {
		return nil, refuse(http.StatusForbidden, "%s is a symbolic link, which is not followed: it could lead anywhere", q.name)
	}
	out.fs, out.way = storage.NewFS(ctx, read.Getter, q.root), read.cids
	out.cid = info.Sys().(protocol.CID)
	return out, nil
}

// trail notes which blocks were read.
type trail struct {
	storage.Getter
	cids []protocol.CID
}

func (t *trail) Get(ctx context.Context, c protocol.CID) ([]byte, error) {
	t.cids = append(t.cids, c)
	return t.Getter.Get(ctx, c)
}
