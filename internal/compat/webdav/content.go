package webdav

import (
	"cmp"
	"context"
	"io"
	"mime"
	"net/http"
	"os"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
	"github.com/meshnode/meshnode/internal/server/loopback"
)

// Modes of new files and directories.
const (
	fileMode = 0o644
	dirMode  = 0o755
)

// dirText is shown when a browser opens the address of a directory.
const dirText = "This is a folder, which browsers cannot show. Open its address as a network folder in a file manager, or with rclone. " +
	"For a browser, run: meshnode ui"

func (h *handler) get(w http.ResponseWriter, r *request) error {
	switch {
	case !visible(r.info):
		return errNotFound
	case r.info.Kind == api.KindFolder:
		return loopback.Errorf(http.StatusMethodNotAllowed, dirText)
	}
	file, err := h.tree.Open(r.Context(), r.name, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer file.Close(r.Context())
	info, content := file.Stat(), contentOf(r.Context(), file)
	if r.Method == "GET" && r.Header.Get("Range") == "" && preconditionsHold(r.Header, info) {
		// Report unavailable content with a status instead of a truncated body.
		if _, err := content.ReadAt(make([]byte, 1), 0); err != nil && err != io.EOF {
			return err
		}
	}
	w.Header().Set("ETag", etag(info))
	http.ServeContent(w, r.Request, r.name, modTime(info), content)
	return nil
}

// fileReader binds an open file to the context of a request.
type fileReader struct {
	ctx  context.Context // io.ReaderAt has no parameter for it
	file *treefs.Handle
}

func (f fileReader) ReadAt(p []byte, off int64) (int, error) { return f.file.ReadAt(f.ctx, p, off) }

func contentOf(ctx context.Context, file *treefs.Handle) *io.SectionReader {
	return io.NewSectionReader(fileReader{ctx, file}, 0, file.Stat().Size)
}

// put returns 201 for a replaced file too, as the first release did.
func (h *handler) put(w http.ResponseWriter, r *request) error {
	mode := uint32(fileMode)
	switch {
	case r.Header.Get("Content-Range") != "":
		return loopback.Errorf(http.StatusNotImplemented, "partial uploads are not supported")
	case r.info.Kind == api.KindLink:
		return errLink
	case r.info.Kind == api.KindFolder:
		return api.ErrIsFolder
	case exists(r.info):
		mode = r.info.Mode
	}
	if err := h.locks.mayWrite(r.name, exists(r.info), r.tokens); err != nil {
		return err
	}
	modified, err := requestedTime(r.Header)
	if err != nil {
		return err
	}
	// With a base, an edit that another node saves during the upload becomes a conflict file.
	base := cmp.Or(h.locks.base(r.name), &api.Base{CID: r.info.CID})
	if hasPreconditions(r.Header) || ifNamesETag(r.Header) {
		base = &api.Base{CID: r.info.CID, Strict: true}
	}
	base.KeepMode = true
	info, err := h.tree.Put(r.Context(), r.name, api.FileInfo{Mode: mode, ModTime: modified, Base: base}, stream.Sized{Reader: r.Body, Length: r.ContentLength})
	if err != nil {
		return creating(err)
	}
	h.locks.setBase(r.name, info.CID)
	w.Header().Set("ETag", etag(info))
	if !modified.IsZero() {
		w.Header().Set(mtimeHeader, "accepted")
	}
	return writeStatus(w, http.StatusCreated)
}

// mtimeHeader carries the modification time of an upload or a copy, as in ownCloud. Without it,
// rclone can compare only sizes.
const mtimeHeader = "X-OC-Mtime"

// requestedTime returns the modification time that a request asks for, or the zero time.
func requestedTime(header http.Header) (time.Time, error) {
	text := header.Get(mtimeHeader)
	if text == "" {
		return time.Time{}, nil
	}
	at, ok := parseUnixTime(text)
	if !ok {
		return at, loopback.Errorf(http.StatusBadRequest, "%s must be a number of seconds since 1970", mtimeHeader)
	}
	return at, nil
}

// parseUnixTime parses a number of seconds. It drops a fraction, which WebDAV cannot report.
func parseUnixTime(text string) (time.Time, bool) {
	whole, fraction, _ := strings.Cut(strings.TrimSpace(text), ".")
	seconds, err := strconv.ParseInt(whole, 10, 40)
	return time.Unix(seconds, 0), err == nil && strings.Trim(fraction, "0123456789") == ""
}

// modTime returns the modification time of a resource. The root directory may have none.
func modTime(info api.FileInfo) time.Time {
	if info.ModTime.IsZero() {
		return time.Unix(0, 0)
	}
	return info.ModTime
}

// contentType goes by the extension, because sniffing would fetch every file of a listing.
func contentType(name string) string {
	return cmp.Or(mime.TypeByExtension(path.Ext(name)), "application/octet-stream")
}
