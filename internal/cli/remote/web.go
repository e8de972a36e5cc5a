package remote

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/location"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/cli/clierr"
)

const (
	maxRedirects = 10
	// sniffLength is what http.DetectContentType looks at.
	sniffLength = 512
	// unnamed is the name of a file whose URL has no usable last element.
	unnamed = "download"

	pipeHint = "if that is what you want, use: curl -fL URL | meshnode put - PATH"
)

// webFile is the source of an http:// or https:// URL.
type webFile struct {
	url    *url.URL
	name   string
	client *http.Client
	probed Version // when it was selected
}

func parseWeb(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" { // the error would repeat the credentials
		return nil, errors.New("the URL is malformed; escape special characters, as in %2F for a slash in a password")
	}
	return u, nil
}

// webName returns the name of the file that a URL stands for.
func webName(u *url.URL) string {
	if name := path.Base(u.Path); isLocalName(name) {
		return name
	}
	return unnamed
}

func (c *Client) selectOnWeb(ctx context.Context, text string) (Selection, error) {
	u, err := parseWeb(text)
	if err != nil {
		return Selection{}, err
	}
	transport := c.newTransport()
	transport.TLSClientConfig = c.webTLS
	transport.DisableKeepAlives = true // it makes only a few requests, and nothing closes it
	f := &webFile{url: u, name: webName(u), client: &http.Client{Transport: transport, CheckRedirect: checkRedirect}}
	s := &server{client: c, name: u.Host}
	err = s.retry(ctx, func() (err error) {
		f.probed, err = f.probe(ctx)
		return err
	})
	if statusOf(err) == http.StatusNotFound {
		err = cause.Mark(err, fs.ErrNotExist)
	}
	o := Object{Name: f.name, URL: location.Redact(text), Version: f.probed, address: text, server: s, source: f}
	return Selection{Objects: []Object{o}, Single: true}, err
}

var errRedirect = errors.New("the server redirects endlessly, or from https to http")

func checkRedirect(next *http.Request, before []*http.Request) error {
	losesTLS := before[len(before)-1].URL.Scheme == location.HTTPS && next.URL.Scheme != location.HTTPS
	if losesTLS || len(before) > maxRedirects {
		return errRedirect
	}
	next.Header.Del("Referer") // it has the query
	return nil
}

// request returns a response with the status 200 or 206.
func (f *webFile) request(ctx context.Context, method string, header http.Header) (*http.Response, error) {
	q := &http.Request{Method: method, URL: f.url, Header: header}
	header.Set("User-Agent", "meshnode/"+api.Version)
	header.Set("Accept-Encoding", "identity")
	r, err := f.client.Do(q.WithContext(ctx))
	switch {
	case errors.Is(err, errRedirect):
		return nil, errRedirect
	case err != nil:
		return nil, requestError(err)
	case r.StatusCode != http.StatusOK && r.StatusCode != http.StatusPartialContent:
		_ = r.Body.Close() // it is an error page
		return nil, &statusError{status: r.StatusCode}
	}
	return r, nil
}

// probe returns the current version, without downloading it.
func (f *webFile) probe(ctx context.Context) (Version, error) {
	r, err := f.request(ctx, http.MethodHead, http.Header{})
	if statusOf(err) != 0 { // a signed URL, for one, allows only GET
		r, err = f.request(ctx, http.MethodGet, http.Header{"Range": {"bytes=0-0"}})
	}
	if statusOf(err) == http.StatusRequestedRangeNotSatisfiable {
		return Version{}, nil // the file is empty
	} else if err != nil {
		return Version{}, err
	}
	defer r.Body.Close()
	found, err := responseOf(r)
	return found.version, err
}

func responseOf(r *http.Response) (response, error) {
	found := response{body: r.Body, version: Version{Size: r.ContentLength, tag: tagOf(r.Header)}}
	found.version.ModTime, _ = http.ParseTime(r.Header.Get("Last-Modified")) // it is optional
	if r.StatusCode == http.StatusPartialContent && r.Header.Get("Content-Range") == "" {
		return found, errOtherRange
	}
	err := found.applyRange(r.Header)
	return found, err
}

// tagOf returns a response's strong validator, as RFC 9110 defines it, or "". A time of modification is one
// only after its second has passed, because the file may change again until then.
func tagOf(h http.Header) string {
	if tag := h.Get("ETag"); tag != "" && !strings.HasPrefix(tag, "W/") {
		return tag
	}
	modified, err := http.ParseTime(h.Get("Last-Modified"))
	now, _ := http.ParseTime(h.Get("Date")) // without it, no time has passed
	if err != nil || now.Sub(modified) < time.Second {
		return ""
	}
	return h.Get("Last-Modified")
}

func (f *webFile) get(ctx context.Context, offset int64, tag string) (response, error) {
	header := http.Header{}
	if offset > 0 {
		header.Set("Range", fmt.Sprintf("bytes=%d-", offset))
		header.Set("If-Range", tag)
	}
	r, err := f.request(ctx, http.MethodGet, header)
	if err != nil {
		return response{}, err
	}
	found, err := responseOf(r)
	if err == nil && found.version.Size < 0 && !slices.Contains(r.TransferEncoding, "chunked") {
		err = clierr.WithHint(errors.New("the server does not say where the file ends, so a part could pass for all of it"), pipeHint)
	}
	if err == nil && offset == 0 {
		err = f.refuseWebPage(&found, r.Header.Get("Content-Type"))
	}
	if err != nil {
		_ = r.Body.Close() // nothing was written
	}
	return found, err
}

// refuseWebPage fails for a page that was not asked for by name. Servers answer with a login form, an error
// page or the index of a directory, and still report success.
func (f *webFile) refuseWebPage(r *response, contentType string) error {
	const html = "text/html"
	ending := strings.ToLower(path.Ext(f.name))
	if !strings.HasPrefix(contentType, html) || ending == ".html" || ending == ".htm" {
		return nil
	}
	buffered := bufio.NewReader(r.body)
	head, _ := buffered.Peek(sniffLength) // a body repeats its error
	if strings.HasPrefix(http.DetectContentType(head), html) {
		return clierr.WithHint(errors.New("the server sent a web page instead of a file"), "use the address of the file itself; "+pipeHint)
	}
	r.body = stream.WithCloser(buffered, r.body)
	return nil
}

// confirm asks for the version again, because a web server keeps sending a file that is being overwritten.
// A server whose probe never agreed with its download, or whose URL has expired by now, cannot tell.
func (f *webFile) confirm(ctx context.Context, v Version) error {
	if !f.probed.isSame(v) {
		return nil
	}
	if now, err := f.probe(ctx); err == nil && !now.isSame(v) {
		return ErrChanged
	}
	return nil
}
