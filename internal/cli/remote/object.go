package remote

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/location"
)

// ErrChanged is returned if an object changes while it is read.
var ErrChanged = errors.New("it changed during the download; try again when nothing writes to it")

// Selection is what one URL stands for.
type Selection struct {
	// Dir is the directory in which a task sees the objects. It is the last element of a prefix, and empty for
	// one object or a pattern.
	Dir     string
	Objects []Object // not empty, and sorted by name
	Single  bool     // the URL names one object
	Pattern bool     // the URL is a pattern, and not a key or a prefix that only looks like one
}

// Object is a file on a server.
type Object struct {
	// Name is the path below the prefix, or from the first wildcard on, or else the last element. It is clean
	// and local, and no other object of the selection is below it.
	Name string
	URL  string // without credentials
	Version

	address string // tells the object from all others; may contain credentials
	server  *server
	source  source
}

// Version describes an object's content at one time.
type Version struct {
	Size    int64 // -1 if unknown
	ModTime time.Time
	// Compression is the Content-Encoding, such as gzip, or "". A listing does not state it; see Index.Compression.
	Compression string

	tag     string   // changes with the content; "" if the server gives no such value
	target  *url.URL // where redirects have led, or nil; may contain credentials
	noReuse bool     // a later command must download it again
}

// isSame reports whether two versions are known to have the same content.
func (v Version) isSame(other Version) bool {
	sizesAgree := v.Size == other.Size || v.Size < 0 || other.Size < 0
	tagsAgree := v.tag != "" && v.tag == other.tag
	return tagsAgree && sizesAgree && v.resource() == other.resource()
}

// TotalSize returns the size of some objects, as far as it is known.
func TotalSize(objects []Object) (total int64) {
	for _, o := range objects {
		total += max(0, o.Size)
	}
	return total
}

// source makes the requests for one object.
type source interface {
	// get asks once for the content from offset on. The server may send it from the start instead. If offset
	// is not 0, v is the version that is being read.
	get(ctx context.Context, offset int64, v Version) (response, error)
	// confirm returns ErrChanged if a complete response may not have been of this version alone.
	confirm(ctx context.Context, v Version) error
}

// response is a part of an object that reaches to its end.
type response struct {
	body    io.ReadCloser
	start   int64
	version Version
}

// applyRange corrects the start and the size of a response that has only a part of its object.
func (r *response) applyRange(h http.Header) error {
	text := h.Get("Content-Range")
	if text == "" {
		return nil
	}
	var last int64
	if _, err := fmt.Sscanf(text, "bytes %d-%d/%d", &r.start, &last, &r.version.Size); err != nil || r.start < 0 {
		return fmt.Errorf("the server sent the malformed range %.64q", text)
	}
	return nil
}

// Select returns the objects that a URL names. It fails with fs.ErrNotExist if nothing matches.
func (c *Client) Select(ctx context.Context, url string) (s Selection, err error) {
	if location.Scheme(url) == location.S3 {
		s, err = c.selectInBucket(ctx, url)
	} else {
		s, err = c.selectOnWeb(ctx, url)
	}
	if err != nil {
		return Selection{}, fmt.Errorf("%s: %w", location.Redact(url), err)
	}
	return s, nil
}

// Reader reads one version of an object. It returns io.EOF only after all of it.
type Reader struct {
	// Object has the version that is read, which may be newer than the selected one. Its tag and target are
	// final only at the end; see switchTarget.
	Object Object

	ctx    context.Context // stored because Read takes no context
	body   io.ReadCloser   // nil while there is no connection
	offset int64
	digest hash.Hash // of the bytes before offset; nil for a source whose versions have no target
	// fruitless counts the responses since the last new byte.
	fruitless int
	ended     bool  // the last byte has arrived
	err       error // of all further reads
}

// Open starts to read the object. The caller must close the reader.
func (o Object) Open(ctx context.Context) (*Reader, error) {
	var first response
	err := o.server.retry(ctx, func() (err error) {
		first, err = o.source.get(ctx, 0, Version{})
		return err
	})
	if err == nil && first.start != 0 {
		err = errors.Join(errOtherRange, first.body.Close())
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", o.URL, err)
	}
	if first.version.Size < 0 && first.version.isSame(o.Version) {
		first.version.Size = o.Size
	}
	o.Version = first.version
	r := &Reader{Object: o, ctx: ctx, body: first.body}
	if _, isWeb := o.source.(*webFile); isWeb {
		r.digest = sha256.New()
	}
	return r, nil
}

var errOtherRange = errors.New("the server sent a range that was not requested")

func (r *Reader) Read(p []byte) (n int, err error) {
	if r.err != nil || len(p) == 0 {
		return 0, r.err
	}
	err = r.Object.server.retry(r.ctx, func() (err error) {
		n, err = r.readOnce(p)
		return err
	})
	if err == nil && r.ended {
		r.err = io.EOF
		err = r.Object.source.confirm(r.ctx, r.Object.Version)
	}
	if err != nil {
		r.err = fmt.Errorf("%s: %w", r.Object.URL, err)
		return 0, r.err
	}
	return n, r.err
}

// readOnce reads from the connection, or from a new one. It returns either bytes or an error, so that a
// transfer that makes progress is never given up.
func (r *Reader) readOnce(p []byte) (int, error) {
	if r.body == nil {
		if err := r.resume(); err != nil {
			return 0, err
		}
	}
	n, err := r.body.Read(p)
	r.offset += int64(n)
	if r.digest != nil {
		r.digest.Write(p[:n])
	}
	if n > 0 {
		r.fruitless = 0
	}
	switch size := r.Object.Size; {
	case size >= 0 && r.offset > size:
		return 0, ErrChanged
	case r.offset == size, size < 0 && err == io.EOF: // bodies do not wrap it
		r.ended = true
		return n, nil
	case err == nil:
		return n, nil
	case size < 0 && errors.Is(err, errNoEnd):
		return 0, err
	}
	_ = r.Close() // it has failed already
	if n > 0 {
		return n, nil
	}
	return 0, errCutOff
}

// resume connects again, and continues at the offset.
func (r *Reader) resume() error {
	if r.Object.tag == "" {
		return fmt.Errorf("the connection ended after %d bytes, and the server sends no ETag or Last-Modified to resume with", r.offset)
	}
	if r.fruitless == maxFruitless {
		return fmt.Errorf("gave up after %d answers that had nothing beyond the first %d bytes", r.fruitless, r.offset)
	}
	rest, err := r.Object.source.get(r.ctx, r.offset, r.Object.Version)
	if status := statusOf(err); status == http.StatusPreconditionFailed || status == http.StatusRequestedRangeNotSatisfiable {
		return ErrChanged
	} else if err != nil {
		return err
	}
	r.fruitless++

	hasMoved := rest.version.resource() != r.Object.resource()
	if hasMoved && rest.start > 0 {
		_ = rest.body.Close() // nothing was written
		if rest, err = r.Object.source.get(r.ctx, 0, Version{}); err != nil {
			return err
		}
	}
	switch {
	case hasMoved:
		err = r.switchTarget(rest)
	case !rest.version.isSame(r.Object.Version):
		err = ErrChanged
	case rest.start > r.offset:
		err = errOtherRange
	default:
		err = reread(io.Discard, rest.body, r.offset-rest.start)
	}
	if err != nil {
		_ = rest.body.Close() // nothing was written
		return err
	}
	if r.Object.Size < 0 {
		r.Object.Size = rest.version.Size // the range may stop before the end
	}
	r.body = rest.body
	return nil
}

// switchTarget advances a response from another target to the offset, and adopts its version. Validators prove
// nothing across targets, so it must begin with the bytes that were delivered. The caller of Read thus gets exactly
// the new target's content.
func (r *Reader) switchTarget(whole response) error {
	if whole.start != 0 {
		return errOtherRange
	}
	sizeDiffers := r.Object.Size >= 0 && whole.version.Size != r.Object.Size
	if sizeDiffers || whole.version.Compression != r.Object.Compression {
		return ErrChanged
	}

	digest := sha256.New()
	if err := reread(digest, whole.body, r.offset); err != nil {
		return err
	}
	if !bytes.Equal(digest.Sum(nil), r.digest.Sum(nil)) {
		return ErrChanged
	}
	r.Object.Version = whole.version
	return nil
}

// reread consumes the n bytes that a server sends again.
func reread(to io.Writer, body io.Reader, n int64) error {
	if copied, _ := io.CopyN(to, body, n); copied < n {
		return errCutOff
	}
	return nil
}

var errCutOff = cause.Mark(errors.New("the connection ended before the end of the file"), errTransient)

// Close ends the connection.
func (r *Reader) Close() error {
	if r.body == nil {
		return nil
	}
	body := r.body
	r.body = nil
	return body.Close()
}
