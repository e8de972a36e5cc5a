package remote

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"
	"sync"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/location"
	"github.com/meshnode/meshnode/internal/base/stream"
)

// maxUploads bounds the objects that PutAll writes at once.
const maxUploads = 4

// ErrLink is returned for a symbolic link among the files to upload.
var ErrLink = errors.New("a bucket cannot hold symbolic links")

var errExists = cause.Mark(errors.New("already exists"), fs.ErrExist)

// Target is a key in a bucket, at or below which objects are written.
type Target struct {
	// IsDir means that the URL ends with a slash or names a bucket, so that it cannot be an object.
	IsDir bool

	bucket *bucket
	key    string // without a final slash; "" for the bucket itself
}

// Target returns the target of an s3:// URL. It makes no request.
func (c *Client) Target(url string) (Target, error) {
	b, key, err := c.bucketOf(url)
	key, slash := strings.CutSuffix(key, "/")
	if err == nil && key != "" && !isLocalName(key) {
		err = errors.New("the key must be UTF-8, and have no empty, . or .. elements")
	}
	if err != nil {
		return Target{}, fmt.Errorf("%s: %w", location.Redact(url), err)
	}
	return Target{IsDir: slash || key == "", bucket: b, key: key}, nil
}

func (t Target) String() string { return t.bucket.url(t.key) }

// Join returns the target of a path below t.
func (t Target) Join(name string) Target {
	return Target{bucket: t.bucket, key: path.Join(t.key, name)}
}

// errorf adds the target to an error, unless that is nil.
func (t Target) errorf(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", t, err)
}

// HasObjects reports whether there are objects below the target, which makes it a directory.
func (t Target) HasObjects(ctx context.Context) (bool, error) {
	found, err := t.bucket.hasPrefix(ctx, strings.TrimPrefix(t.key+"/", "/"))
	return found, t.errorf(err)
}

// CheckNew fails with fs.ErrExist if there is an object at or below the target.
func (t Target) CheckNew(ctx context.Context) error {
	if found, err := t.HasObjects(ctx); err != nil {
		return err
	} else if found {
		return t.errorf(errExists)
	}
	if t.key == "" {
		return nil
	}
	_, err := t.checkObject(ctx, File{}, false)
	return err
}

// CheckWritable fails unless an upload to the target can begin. It leaves nothing there.
func (t Target) CheckWritable(ctx context.Context) error {
	u := t.Create(ctx, true)
	defer u.Close() // an upload without parts takes no space
	return t.errorf(u.begin())
}

// Remove removes the object of a failed command, also after Ctrl-C.
func (t Target) Remove(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpTimeout)
	defer cancel()
	return t.errorf(t.bucket.do(ctx, func(s3 *minio.Core) error {
		return s3.RemoveObject(ctx, t.bucket.name, t.key, minio.RemoveObjectOptions{})
	}))
}

// File is something to upload.
type File struct {
	Name string // below the target; "" for the target itself
	Size int64
	ID   string // names the content, so that it is not uploaded twice; may be empty
	// Fill writes the content. It is nil for a symbolic link.
	Fill func(context.Context, io.Writer) error
}

// PutAll uploads files. Unless replace is set, it fails with fs.ErrExist at an existing object. A bucket has
// no symbolic links, so if there is one, PutAll uploads the other files and then fails.
func (t Target) PutAll(ctx context.Context, files []File, replace bool, report api.Progress) (api.Transferred, error) {
	tally := &tally{report: report}
	var links []string
	for _, f := range files {
		if f.Name != "" && !isLocalName(f.Name) {
			return api.Transferred{}, t.errorf(fmt.Errorf("the name %q cannot be part of a key", f.Name))
		}
		tally.total += f.Size
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxUploads)
	for _, f := range files {
		if f.Fill == nil {
			links = append(links, f.Name)
			continue
		}
		group.Go(func() error { return t.Join(f.Name).put(ctx, f, replace, tally) })
	}
	err := group.Wait()
	if err == nil && len(links) > 0 {
		err = t.errorf(fmt.Errorf("%w, such as %q (%d in all)", ErrLink, links[0], len(links)))
		err = cause.WithHint(err, "all other files were uploaded")
	}
	return tally.sent, err
}

func (t Target) put(ctx context.Context, f File, replace bool, tally *tally) (err error) {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	switch same, err := t.checkObject(ctx, f, replace); {
	case err != nil:
		return err
	case same:
		tally.add(f.Size, api.Transferred{Skipped: 1})
		return nil
	}
	u := t.Create(ctx, replace)
	defer func() { err = errors.Join(err, u.Close()) }()
	if f.ID != "" {
		u.id = f.ID
	}
	err = f.Fill(ctx, stream.Func(func(p []byte) (int, error) {
		tally.add(int64(len(p)), api.Transferred{})
		return u.Write(p)
	}))
	if err == nil && u.size != f.Size {
		err = t.errorf(fmt.Errorf("its source has %d bytes instead of %d", u.size, f.Size))
	}
	if err == nil {
		err = u.Commit()
	}
	if err == nil {
		tally.add(0, api.Transferred{Files: 1, Bytes: f.Size})
	}
	return err
}

// checkObject reports whether the target holds a file already. It fails if an object must not be replaced,
// which not every server would notice during the upload.
func (t Target) checkObject(ctx context.Context, f File, replace bool) (same bool, err error) {
	if replace && f.ID == "" {
		return false, nil
	}
	info, err := t.bucket.stat(ctx, t.key)
	switch {
	case replace: // which needs no right to read
		return err == nil && holds(info, f.ID, f.Size), nil
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err == nil:
		err = errExists
	}
	return false, t.errorf(err)
}

// tally sums up concurrent uploads.
type tally struct {
	mu          sync.Mutex
	report      api.Progress
	done, total int64
	sent        api.Transferred
}

func (t *tally) add(progress int64, more api.Transferred) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sent.Files += more.Files
	t.sent.Bytes += more.Bytes
	t.sent.Skipped += more.Skipped
	t.done += progress
	t.report(t.done, t.total)
}
