// Package remote reads files from web servers and S3 buckets, and writes them to buckets. It is the only
// package that knows their protocols, and only the command links it: a node needs no credentials.
//
// [Client.Select] turns a URL into objects, which [Object.Open] reads. A [Target] is written through an
// [Upload]. Transfers stream, and outlast broken connections and restarts of the server. A reader never
// joins bytes of two versions, and an object appears only when it is complete. No name or error from
// this package contains a password or a query.
//
// A [Reader], an [Upload] and an [Index] belong to one goroutine. The other types are safe for concurrent use.
package remote

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/location"
)

const (
	// stallTimeout ends a connection that neither sends nor accepts a byte.
	stallTimeout = time.Minute
	dialTimeout  = 15 * time.Second
)

// Client makes the requests of one command. Its zero value is ready to use, and does nothing until a URL is
// used. The exported fields must not change afterward.
type Client struct {
	// InstanceRole takes the credentials for S3 from the metadata service of this cloud machine or container.
	InstanceRole bool
	Notes        io.Writer // gets a line for each outage; may be nil

	// Tests lower these. Zero selects the default.
	retryTimeout, firstPause, stallTimeout time.Duration
	partSize                               int64
	webTLS                                 *tls.Config // tests trust their own servers; nil selects the system's authorities

	mu      sync.Mutex
	buckets map[string]*bucket
}

// Check returns an error if a URL is malformed. It makes no request.
func Check(url string) (err error) {
	switch location.Scheme(url) {
	case location.S3:
		_, _, err = splitS3(url)
	case location.HTTP, location.HTTPS:
		_, err = parseWeb(url)
	}
	return err
}

// newTransport returns a transport that leaves bodies as they are stored, so that sizes and ranges refer to
// the same bytes. It speaks HTTP/1.1, in which a stalled transfer is a stalled connection.
func (c *Client) newTransport() *http.Transport {
	dialer := &net.Dialer{Timeout: dialTimeout}
	return &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DisableCompression:  true,
		MaxIdleConnsPerHost: maxParts * maxUploads,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dialer.DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return watchedConn{conn, cmp.Or(c.stallTimeout, stallTimeout)}, nil
		},
	}
}

// watchedConn fails when it makes no progress. A write also extends a read that waits for the response.
type watchedConn struct {
	net.Conn
	timeout time.Duration
}

func (c watchedConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.timeout)) // the read reports a closed connection
	return c.Conn.Read(p)
}

func (c watchedConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.timeout)) // likewise
	return c.Conn.Write(p)
}

func (c *Client) notef(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.Notes != nil {
		fmt.Fprintf(c.Notes, "meshnode: note: "+format+"\n", args...)
	}
}
