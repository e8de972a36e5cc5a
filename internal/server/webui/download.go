package webui

import (
	"context"
	"crypto/rand"
	"io"
	"mime"
	"net/http"
	"path"
	"strconv"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
)

const (
	// linkLifetime is how long a download link is valid. The page follows it immediately.
	linkLifetime = time.Minute
	// maxLinks limits the unused download links.
	maxLinks = 100
)

// downloads holds one-time links to files. A browser streams a file to disk only
// when it follows a link, and it cannot send the token when it does.
type downloads struct{ all *lru.Cache[string, download] }

func newDownloads() downloads {
	all, _ := lru.New[string, download](maxLinks) // fails only for a size below one
	return downloads{all}
}

// download is a file requested by an authenticated user.
type download struct {
	name  string // a path
	size  int64
	write func(context.Context, io.Writer) error
	until time.Time
}

// add returns the code of a new link. It evicts the oldest link if there are too many.
func (l downloads) add(d download, now time.Time) (code string) {
	code = rand.Text()
	d.until = now.Add(linkLifetime)
	l.all.Add(code, d)
	return code
}

// take returns the download for a code and invalidates the code.
func (l downloads) take(code string, now time.Time) (d download, known bool) {
	d, _ = l.all.Peek(code)
	return d, l.all.Remove(code) && now.Before(d.until)
}

// send writes the file as an attachment, so that the browser never renders it. If the transfer is
// cut short, the length does not match and the browser reports a failure.
func (d download) send(ctx context.Context, w http.ResponseWriter) {
	h := w.Header()
	h.Set("Content-Type", "application/octet-stream")
	h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": path.Base(d.name)}))
	h.Set("Content-Length", strconv.FormatInt(d.size, 10))
	_ = d.write(ctx, w)
}
