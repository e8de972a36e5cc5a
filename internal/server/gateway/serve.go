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

	"github.com/meshnode/meshnode/storage"
)

// How long answers hold: what a CID names never changes, but how a folder is shown
// may, with the next version of this program.
const (
	forever = "public, max-age=29030400, immutable"
	forNow  = "public, max-age=604800"
)

// indexName is the file that stands for its folder.
const indexName = "index.html"

// serveBlock answers with one block.
func serveBlock(w http.ResponseWriter, r *http.Request, f *found) error {
	data, err := f.get.Get(r.Context(), f.cid)
	if err != nil {
		return err
	}
	id := f.cid.String()
	header := w.Header()
	header.Set("Content-Type", blockType)
	header.Set("Content-Disposition", attachment(id+".bin"))
	header.Set("Cache-Control", forever)
	header.Set("Etag", `"`+id+`.raw"`)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(data))
	return nil
}

func attachment(name string) string {
	return mime.FormatMediaType("attachment", map[string]string{"filename": name})
}

// serveCAR answers with the blocks on the way to what is asked for and its DAG, of
// which it is the root. Once it has begun, a block that cannot be had breaks the answer
// off, so that it never looks whole.
func (h *handler) serveCAR(w http.ResponseWriter, r *http.Request, q *query, f *found) error {
	id := f.cid.String()
	tag := `"` + q.root.String() + "." + id + ".car"
	if q.alone {
		tag += ".block"
	}
	tag += `"`
	header := w.Header()
	header.Set("Content-Type", carType+"; version=1; order=dfs; dups=n")
	header.Set("Content-Disposition", attachment(id+".car"))
	header.Set("Cache-Control", forever)
	header.Set("Etag", tag)
	header.Set("Accept-Ranges", "none")
	switch {
	case matches(r.Header.Get("If-None-Match"), tag):
		w.WriteHeader(http.StatusNotModified)
		return nil
	case r.Method == http.MethodHead:
		return nil
	}
	err := writeCAR(r.Context(), w, q, f)
	if err != nil {
		h.log.Info("gateway answer broken off", "path", r.URL.Path, "error", err)
		panic(http.ErrAbortHandler) // the one way to say so: the status has been sent
	}
	return nil
}

func writeCAR(ctx context.Context, w io.Writer, q *query, f *found) error {
	if q.alone {
		return storage.WriteCARBlocks(ctx, w, f.get, f.cid, append(f.way, f.cid))
	}
	return storage.WriteCAR(ctx, w, f.get, f.cid, f.way...)
}

// matches reports whether a list of tags has one.
func matches(list, tag string) bool {
	for each := range strings.SplitSeq(list, ",") {
		each = strings.TrimPrefix(strings.TrimSpace(each), "W/")
		if each == tag || each == "*" {
			return true
		}
	}
	return false
}

// serveContent answers with a file, or with a page about a folder.
func serveContent(w http.ResponseWriter, r *http.Request, q *query, f *found) error {
	file, err := f.fs.Open(q.name)
	if err != nil {
		return err
	}
	defer file.Close()
	folder, is := file.(fs.ReadDirFile)
	switch {
	case !is && q.folder:
		return refuse(http.StatusNotFound, "%s is a file, and no folder", strings.TrimSuffix(q.shown, "/"))
	case !is:
		return serveFile(w, r, q.name, file)
	case !q.folder: // links within a page count from the last slash
		target := q.shown + "/"
		if r.URL.RawQuery != "" {
			target += "?" + r.URL.RawQuery
		}
		http.Redirect(w, r, target, http.StatusMovedPermanently)
		return nil
	}
	return serveFolder(w, r, q, f, folder)
}

// serveFolder answers with the index of a folder, or with a page that lists it.
func serveFolder(w http.ResponseWriter, r *http.Request, q *query, f *found, folder fs.ReadDirFile) error {
	name := path.Join(q.name, indexName)
	info, err := f.fs.Stat(name)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !info.Mode().IsRegular() {
		return serveListing(w, r, q, f.cid, folder)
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

// serveFile answers with a file, or the ranges of it that are asked for. Its type is
// that of its name, or else what its first bytes look like.
func serveFile(w http.ResponseWriter, r *http.Request, name string, file fs.File) error {
	info, err := file.Stat()
	if err != nil {
		return err
	}
	header := w.Header()
	header.Set("Cache-Control", forever)
	header.Set("Etag", `"`+cidOf(info).String()+`"`)
	http.ServeContent(w, r, path.Base(name), time.Time{}, file.(io.ReadSeeker))
	return nil
}
