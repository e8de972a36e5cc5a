package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"strings"
	"sync/atomic"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/location"
)

const (
	maxRedirects = 10
	// unnamed is the name of a file whose URL has no usable last element.
	unnamed = "download"

	pipeHint = "if that is what you want, use: curl -fL URL | meshnode put - PATH"
)

// webFile is the source of an http:// or https:// URL.
type webFile struct {
	url    *url.URL
	name   string
	client *http.Client
	server *server
	probed Version // when it was selected

	targetFailed atomic.Bool // the last request to resume at the target of a redirect has failed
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

// cutMarker removes the marker from a URL's path, as RFC 3986 does, and returns the directories that follow it.
func cutMarker(u *url.URL) (dir string, err error) {
	_, shown, marked := strings.Cut(u.Path, marker)
	if !marked {
		return "", nil
	}
	u.Path = strings.Replace(u.Path, marker, "/", 1)
	u.RawPath = strings.Replace(u.RawPath, marker, "/", 1)
	switch dir = path.Dir(path.Clean(shown)); {
	case dir == ".":
		return "", nil
	case !isLocalName(dir):
		return "", errors.New("the part after /./ cannot be the path of a file")
	}
	return dir, nil
}

func (c *Client) selectOnWeb(ctx context.Context, text string) (Selection, error) {
	u, err := parseWeb(text)
	if err != nil {
		return Selection{}, err
	}
	dir, err := cutMarker(u)
	if err != nil {
		return Selection{}, err
	}
	transport := c.newTransport()
	transport.TLSClientConfig = c.webTLS
	transport.DisableKeepAlives = true // it makes only a few requests, and nothing closes it
	s := &server{client: c, name: u.Host}
	client := &http.Client{Transport: pacedTransport{transport, s}, CheckRedirect: checkRedirect}
	f := &webFile{url: u, name: webName(u), client: client, server: s}
	err = s.retry(ctx, func() (err error) {
		f.probed, err = f.probe(ctx, u)
		return err
	})
	if statusOf(err) == http.StatusNotFound {
		err = cause.Mark(err, fs.ErrNotExist)
	}
	o := Object{Name: f.name, URL: location.Redact(text), Version: f.probed, address: text, server: s, source: f}
	return Selection{Dir: dir, Objects: []Object{o}, Single: true}, err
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
func (f *webFile) request(ctx context.Context, u *url.URL, method string, header http.Header) (*http.Response, error) {
	q := &http.Request{Method: method, URL: u, Header: header}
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
	if err := refuseErrorDocument(r); err != nil {
		_ = r.Body.Close() // nothing was written
		return nil, err
	}
	return r, nil
}

// probe returns the current version at a URL, without downloading it.
func (f *webFile) probe(ctx context.Context, u *url.URL) (Version, error) {
	r, err := f.request(ctx, u, http.MethodHead, http.Header{})
	if statusOf(err) != 0 && f.server.askedWait() == 0 { // a signed URL, for one, allows only GET
		r, err = f.request(ctx, u, http.MethodGet, http.Header{"Range": {"bytes=0-0"}})
	}
	if statusOf(err) == http.StatusRequestedRangeNotSatisfiable {
		return Version{}, nil // the file is empty
	} else if err != nil {
		return Version{}, err
	}
	defer r.Body.Close()
	found, err := f.responseOf(r)
	return found.version, err
}

func (f *webFile) responseOf(r *http.Response) (response, error) {
	found := response{body: r.Body, version: f.versionOf(r)}
	if r.StatusCode == http.StatusPartialContent && r.Header.Get("Content-Range") == "" {
		return found, errOtherRange
	}
	err := found.applyRange(r.Header)
	return found, err
}

// requestRest asks for a version from offset on. It prefers the target that has sent the start, because a redirect
// may lead to another mirror or release by now. It returns to the original URL if the target refuses, as with an
// expired signature, or fails twice in a row. The caller compares the versions.
func (f *webFile) requestRest(ctx context.Context, offset int64, v Version) (*http.Response, error) {
	header := http.Header{}
	if offset > 0 {
		header.Set("Range", fmt.Sprintf("bytes=%d-", offset))
	}
	// If-Range must not have a date beside a weak ETag, and lets the server omit the Last-Modified to compare.
	if isETag := strings.HasPrefix(v.tag, `"`); isETag {
		header.Set("If-Range", v.tag)
	}
	if v.target == nil {
		return f.request(ctx, f.url, http.MethodGet, header)
	}
	r, err := f.request(ctx, v.target, http.MethodGet, header)
	failedBefore := f.targetFailed.Swap(err != nil)
	switch {
	case err == nil:
	case !errors.Is(err, errTransient):
		return f.request(ctx, f.url, http.MethodGet, header)
	case failedBefore && f.server.askedWait() == 0:
		if other, err := f.request(ctx, f.url, http.MethodGet, header); err == nil { // or else the target may recover
			return other, nil
		}
	}
	return r, err
}

func (f *webFile) get(ctx context.Context, offset int64, v Version) (response, error) {
	r, err := f.requestRest(ctx, offset, v)
	if err != nil {
		return response{}, err
	}
	found, err := f.responseOf(r)
	if err == nil && found.version.Size < 0 && endsWithConnection(r) {
		err = cause.WithHint(errNoEnd, pipeHint)
	}
	if err == nil && offset == 0 {
		err = f.refuseWebPage(&found, r.Header.Get("Content-Type"))
	}
	if err != nil {
		_ = r.Body.Close() // nothing was written
	}
	return found, err
}

// confirm asks for the version again, because a web server keeps sending a file that is being overwritten.
// A server whose probe never agreed with its download, or whose URL has expired by now, cannot tell.
func (f *webFile) confirm(ctx context.Context, v Version) error {
	probed := f.probed
	probed.target = v.target // it may have been another mirror
	if !probed.isSame(v) {
		return nil
	}
	if now, err := f.probe(ctx, cmp.Or(v.target, f.url)); err == nil && now.resource() == v.resource() && !now.isSame(v) {
		return ErrChanged
	}
	return nil
}
