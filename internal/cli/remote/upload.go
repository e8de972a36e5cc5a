package remote

import (
	"cmp"
	"context"
	"crypto/md5"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sync/errgroup"
)

const (
	// S3 takes 10,000 parts of at most 5 GiB, and the size of an object is not known in advance. So after
	// equalParts, the size doubles every partsPerDoubling.
	firstPartSize    = 16 << 20
	equalParts       = 5000
	partsPerDoubling = 500
	maxDoublings     = 8

	// maxParts bounds the parts of one upload that are on their way. Each waits in a temporary file.
	maxParts = 4
	// cleanUpTimeout bounds the removal of what a failed upload has left, which also follows Ctrl-C.
	cleanUpTimeout = 10 * time.Second
	// idKey is the metadata that holds the ID of an object's content.
	idKey = "Meshnode-Id"
)

// Upload writes one object, which appears only when Commit succeeds.
type Upload struct {
	target  Target
	id      string // of the content, or else random
	replace bool

	ctx     context.Context // stored because Write takes no context
	sending context.Context // ends with the first part that fails
	cancel  context.CancelFunc
	group   *errgroup.Group

	filling   *part   // nil until it has a byte
	sent      []*part // each has its ETag once the group has ended
	size      int64
	multipart string // the server's ID of an upload that is neither completed nor aborted
}

// part is a range of an object, in a temporary file so that it can be sent again.
type part struct {
	file *os.File
	md5  hash.Hash
	size int64
	etag string
}

// Create starts an upload. Unless replace is set, it fails with fs.ErrExist if the server finds an object
// there. The caller must call Close.
func (t Target) Create(ctx context.Context, replace bool) *Upload {
	open, cancel := context.WithCancel(ctx)
	group, sending := errgroup.WithContext(open)
	group.SetLimit(maxParts)
	return &Upload{target: t, id: rand.Text(), replace: replace, ctx: ctx, sending: sending, cancel: cancel, group: group}
}

// partSize returns the size of the part with the given index.
func partSize(first int64, index int) int64 {
	if index < equalParts {
		return first
	}
	return first << min(1+(index-equalParts)/partsPerDoubling, maxDoublings)
}

func (u *Upload) Write(p []byte) (written int, err error) {
	for written < len(p) {
		n, err := u.fill(p[written:])
		written += n
		if err != nil {
			return written, u.target.errorf(err)
		}
	}
	return written, nil
}

// fill adds to the current part, or sends it if it is full.
func (u *Upload) fill(p []byte) (n int, err error) {
	if u.sending.Err() != nil {
		return 0, context.Cause(u.sending)
	}
	if err := u.startPart(); err != nil {
		return 0, err
	}
	first := cmp.Or(u.target.bucket.server.client.partSize, firstPartSize)
	room := partSize(first, len(u.sent)) - u.filling.size
	if room == 0 {
		return 0, u.sendPart()
	}
	n, err = io.MultiWriter(u.filling.file, u.filling.md5).Write(p[:min(room, int64(len(p)))])
	u.filling.size += int64(n)
	u.size += int64(n)
	return n, err
}

func (u *Upload) startPart() error {
	if u.filling != nil {
		return nil
	}
	file, err := os.CreateTemp("", "meshnode-part-")
	if err != nil {
		return err
	}
	u.filling = &part{file: file, md5: md5.New()}
	return os.Remove(file.Name()) // it stays readable
}

func (p *part) content() io.Reader { return io.NewSectionReader(p.file, 0, p.size) }

// checksum returns the value with which the server verifies the part.
func (p *part) checksum() string { return base64.StdEncoding.EncodeToString(p.md5.Sum(nil)) }

// begin starts the multipart upload, unless it has started.
func (u *Upload) begin() error {
	if u.multipart != "" {
		return nil
	}
	b := u.target.bucket
	return b.do(u.ctx, func(s3 *minio.Core) (err error) {
		u.multipart, err = s3.NewMultipartUpload(u.ctx, b.name, u.target.key, u.options())
		return err
	})
}

func (u *Upload) options() minio.PutObjectOptions {
	return minio.PutObjectOptions{UserMetadata: map[string]string{idKey: u.id}, DisableContentSha256: true}
}

// sendPart sends the current part in the background. It blocks while maxParts are on their way.
func (u *Upload) sendPart() error {
	if err := u.begin(); err != nil {
		return err
	}
	p, b := u.filling, u.target.bucket
	u.filling = nil
	u.sent = append(u.sent, p)
	number := len(u.sent)
	u.group.Go(func() error {
		defer p.file.Close()
		options := minio.PutObjectPartOptions{Md5Base64: p.checksum(), DisableContentSha256: true}
		return b.do(u.sending, func(s3 *minio.Core) error {
			done, err := s3.PutObjectPart(u.sending, b.name, u.target.key, u.multipart, number, p.content(), p.size, options)
			p.etag = done.ETag
			return err
		})
	})
	return nil
}

// Commit makes the object appear.
func (u *Upload) Commit() error {
	if u.multipart == "" {
		return u.target.errorf(u.commitWhole())
	}
	return u.target.errorf(u.commitParts())
}

func (u *Upload) commitWhole() error {
	if err := u.startPart(); err != nil {
		return err
	}
	p, t := u.filling, u.target
	return u.publish(u.options(), func(s3 *minio.Core, options minio.PutObjectOptions) error {
		_, err := s3.PutObject(u.ctx, t.bucket.name, t.key, p.content(), p.size, p.checksum(), "", options)
		return err
	})
}

func (u *Upload) commitParts() error {
	if u.filling != nil {
		if err := u.sendPart(); err != nil {
			return err
		}
	}
	if err := u.group.Wait(); err != nil {
		return err
	}
	parts := make([]minio.CompletePart, len(u.sent))
	for i, p := range u.sent {
		parts[i] = minio.CompletePart{PartNumber: i + 1, ETag: p.etag}
	}
	err := u.publish(minio.PutObjectOptions{}, func(s3 *minio.Core, options minio.PutObjectOptions) error {
		_, err := s3.CompleteMultipartUpload(u.ctx, u.target.bucket.name, u.target.key, u.multipart, parts, options)
		return err
	})
	if err == nil {
		u.multipart = ""
	}
	return err
}

// publish makes the request after which the object exists. If a response is lost, the server refuses the
// repeated request, so publish then looks at the object itself.
func (u *Upload) publish(options minio.PutObjectOptions, request func(*minio.Core, minio.PutObjectOptions) error) error {
	b, guarded := u.target.bucket, options
	if !u.replace {
		guarded.SetMatchETagExcept("*")
	}
	err := b.do(u.ctx, func(s3 *minio.Core) error { return request(s3, guarded) })
	if statusOf(err) == http.StatusNotImplemented && !u.replace { // the server has no conditional writes
		err = b.do(u.ctx, func(s3 *minio.Core) error { return request(s3, options) })
	}
	if statusOf(err) == 0 {
		return err
	}
	if info, statErr := b.stat(u.ctx, u.target.key); statErr == nil && holds(info, u.id, u.size) {
		return nil
	}
	if statusOf(err) == http.StatusPreconditionFailed {
		return errExists
	}
	return err
}

// holds reports whether an object was uploaded with the given content.
func holds(info minio.ObjectInfo, id string, size int64) bool {
	return id != "" && info.UserMetadata[idKey] == id && info.Size == size
}

// Close removes the parts of an upload that was not committed.
func (u *Upload) Close() error {
	u.cancel()
	_ = u.group.Wait() // Write or Commit has reported a failure that matters
	if u.filling != nil {
		_ = u.filling.file.Close() // it has no name
		u.filling = nil
	}
	if u.multipart == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(u.ctx), cleanUpTimeout)
	defer cancel()
	b, id := u.target.bucket, u.multipart
	u.multipart = ""
	err := b.do(ctx, func(s3 *minio.Core) error { return s3.AbortMultipartUpload(ctx, b.name, u.target.key, id) })
	if refusal, ok := errors.AsType[*statusError](err); err == nil || ok && refusal.code == minio.NoSuchUpload {
		return nil
	}
	return fmt.Errorf("the parts of the unfinished upload to %s could not be removed, and may take space: %s", u.target, err.Error())
}
