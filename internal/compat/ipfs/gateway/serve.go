package gateway

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"mime"
	"net/http"
	"path"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/core/data/car"
	"github.com/meshnode/meshnode/internal/server/loopback"
)

// Cache-Control values. The content of a CID never changes, but the format of a directory listing
// may change in a later version.
const (
	cacheImmutable = "public, max-age=29030400, immutable"
	cacheListing   = "public, max-age=604800"
)

// indexName is the file that is served in place of a directory listing.
const indexName = "index.html"

// serveBlock writes one raw block.
func serveBlock(w http.ResponseWriter, r *http.Request, f *resolved) error {
	data, err := f.get.Get(r.Context(), f.cid)
	if err != nil {
		return err
	}
	id := f.cid.String()
	header := w.Header()
	header.Set("Content-Type", blockType)
	header.Set("Content-Disposition", attachment(id+".bin"))
	header.Set("Cache-Control", cacheImmutable)
	header.Set("Etag", `"`+id+`.raw"`)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(data))
	return nil
}

func attachment(name string) string {
	return mime.FormatMediaType("attachment", map[string]string{"filename": name})
}

// serveCAR writes a CAR file rooted at the target, with the blocks along the path followed by those
// of the requested scope. If a block is unavailable after the response has started, it aborts the
// connection so that the client cannot mistake the file for complete.
func (h *handler) serveCAR(w http.ResponseWriter, r *http.Request, q *query, f *resolved) error {
	id := f.cid.String()
	tag := `"` + q.root.String() + "." + id + ".car"
	if q.scope != scopeAll {
		tag += "." + string(q.scope)
	}
	tag += `"`
	header := w.Header()
	header.Set("Content-Type", carType+"; version=1; order=dfs; dups=n")
	header.Set("Content-Disposition", attachment(id+".car"))
	header.Set("Cache-Control", cacheImmutable)
	header.Set("Etag", tag)
	header.Set("Accept-Ranges", "none")
	switch {
	case etagMatches(r.Header.Get("If-None-Match"), tag):
		w.WriteHeader(http.StatusNotModified)
		return nil
	case r.Method == http.MethodHead:
		return nil
	}
	err := writeCAR(r.Context(), w, f)
	if err != nil {
		h.log.Info("gateway response aborted", "path", r.URL.Path, "error", err)
		panic(http.ErrAbortHandler) // the status was already sent, so this is the only way to signal failure
	}
	return nil
}

func writeCAR(ctx context.Context, w io.Writer, f *resolved) error {
	if f.only != nil {
		return car.WriteCARBlocks(ctx, w, f.get, f.cid, append(f.ancestors, f.only...))
	}
	return car.WriteCAR(ctx, w, f.get, f.cid, f.ancestors...)
}

// etagMatches reports whether an If-None-Match list contains tag.
func etagMatches(list, tag string) bool {
	for each := range strings.SplitSeq(list, ",") {
		each = strings.TrimPrefix(strings.TrimSpace(each), "W/")
		if each == tag || each == "*" {
			return true
		}
	}
	return false
}

// serveContent writes a file or a directory listing.
func serveContent(w http.ResponseWriter, r *http.Request, q *query, f *resolved) error {
	file, err := f.fs.Open(q.name)
	if err != nil {
		return err
	}
	defer file.Close()
	directory, is := file.(fs.ReadDirFile)
	switch {
	case !is && q.directory:
		return loopback.Errorf(http.StatusNotFound, "%s is a file, not a folder", strings.TrimSuffix(q.escapedPath, "/"))
	case !is:
		return serveFile(w, r, q.name, file)
	case !q.directory: // relative links in a page are resolved from the last slash
		target := q.escapedPath + "/"
		if r.URL.RawQuery != "" {
			target += "?" + r.URL.RawQuery
		}
		http.Redirect(w, r, target, http.StatusMovedPermanently)
		return nil
	}
	return serveDir(w, r, q, f, directory)
}

// serveDir writes the directory's index file, or a listing if it has none.
func serveDir(w http.ResponseWriter, r *http.Request, q *query, f *resolved, directory fs.ReadDirFile) error {
	name := path.Join(q.name, indexName)
	info, err := f.fs.Stat(name)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !info.Mode().IsRegular() {
		return serveListing(w, r, q, f.cid, directory)
	}
	if err != nil {
		return err
	}
	index, err := f.fs.Open(name)
	if err != nil {
		return err
	}
	defer index.Close()
	return serveFile(w, r, indexName, index)
}

// serveFile writes a file or the requested ranges of it. The content type comes from the name, or
// else from the first bytes.
func serveFile(w http.ResponseWriter, r *http.Request, name string, file fs.File) error {
	info, err := file.Stat()
	if err != nil {
		return err
	}
	header := w.Header()
	header.Set("Cache-Control", cacheImmutable)
	header.Set("Etag", `"`+cidOf(info).String()+`"`)
	http.ServeContent(w, r, path.Base(name), time.Time{}, file.(io.ReadSeeker))
	return nil
}
