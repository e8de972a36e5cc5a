package remote

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/location"
)

// ErrPlainHTTP is how the transport of a BlobServer refuses a request without TLS. Such a request is not repeated.
var ErrPlainHTTP = errors.New("plain HTTP is used only on loopback, or with the host that follows http://")

// BlobServer reads files that never change, such as those that a digest names.
type BlobServer struct {
	server *server
	client *http.Client
}

// Transport returns a new transport that uses the user's proxy, and fails when a connection stalls.
func (c *Client) Transport() *http.Transport { return c.newTransport() }

// LogIn makes its requests through base, and returns a transport that adds the credentials. See [Classify] for its error.
type LogIn func(base http.RoundTripper) (http.RoundTripper, error)

// BlobServer logs in to a server that is reached through base.
func (c *Client) BlobServer(ctx context.Context, name string, base http.RoundTripper, logIn LogIn) (*BlobServer, error) {
	s := &server{client: c, name: name}
	var via http.RoundTripper
	err := s.retry(ctx, func() (err error) {
		via, err = logIn(pacedTransport{base, s})
		return err
	})
	if err != nil {
		return nil, err
	}
	return &BlobServer{s, &http.Client{Transport: via, CheckRedirect: checkRedirect}}, nil
}

// Retry repeats a request of Client as it would one for a blob. See [Classify] for the request's error.
func (s *BlobServer) Retry(ctx context.Context, request func() error) error {
	return s.server.retry(ctx, request)
}

// Classify marks the error of a request if the request should be repeated. The status is that of the
// server's refusal, or 0.
func Classify(err error, status int) error {
	transient := isBroken(err)
	if status != 0 {
		transient = errors.Is(&statusError{status: status}, errTransient)
	}
	if transient {
		return cause.Mark(err, errTransient)
	}
	return err
}

// Client returns a client for other requests to the server. It follows no redirect from https to http.
func (s *BlobServer) Client() *http.Client { return s.client }

// Blob returns a file of a known size. The caller must verify its content.
func (s *BlobServer) Blob(u *url.URL, size int64) Object {
	version := Version{Size: size, tag: u.Path}
	source := &blob{file: webFile{url: u, client: s.client, server: s.server}, version: version}
	return Object{URL: location.Redact(u.String()), Version: version, address: u.String(), server: s.server, source: source}
}

// blob is the source of a file that has only one version, so a download resumes without a validator.
type blob struct {
	file    webFile
	version Version
}

func (b *blob) get(ctx context.Context, offset int64, _ Version) (response, error) {
	header := http.Header{}
	if offset > 0 {
		header.Set("Range", fmt.Sprintf("bytes=%d-", offset))
	}
	r, err := b.file.request(ctx, b.file.url, http.MethodGet, header)
	if err != nil {
		return response{}, err
	}
	found, err := b.file.responseOf(r)
	if size := found.version.Size; err == nil && size >= 0 && size != b.version.Size {
		err = fmt.Errorf("the server has %d bytes instead of %d", size, b.version.Size)
	}
	if err != nil {
		_ = r.Body.Close() // nothing was written
	}
	found.version = b.version
	return found, err
}

func (b *blob) confirm(context.Context, Version) error { return nil }
