package remote

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/location"
)

// bucket makes the requests to one S3 bucket.
type bucket struct {
	name      string
	settings  settings
	server    *server
	transport *http.Transport
	current   atomic.Pointer[connection]
}

// connection signs requests for one region.
type connection struct {
	*minio.Core
	region string
}

// splitS3 parses s3://BUCKET/KEY. As in the AWS command line, the key is not escaped.
func splitS3(url string) (name, key string, err error) {
	_, rest, _ := strings.Cut(url, "://")
	name, key, _ = strings.Cut(rest, "/")
	hasUser := strings.ContainsAny(name, ":@")
	if hasUser || s3utils.CheckValidBucketName(name) != nil {
		return "", "", errors.New("the URL must be s3://BUCKET/KEY; credentials and the endpoint belong in the AWS variables or files")
	}
	return name, key, nil
}

// bucketOf returns the bucket and the key of a URL.
func (c *Client) bucketOf(url string) (b *bucket, key string, err error) {
	name, key, err := splitS3(url)
	if err != nil {
		return nil, "", err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if b = c.buckets[name]; b != nil {
		return b, key, nil
	}
	s, err := loadSettings(c.InstanceRole)
	if err != nil {
		return nil, "", err
	}
	b = &bucket{name: name, settings: s, server: &server{client: c, name: s.endpoint.Host}, transport: c.newTransport()}
	b.transport.TLSClientConfig = s.tls
	if err := b.useRegion(s.region); err != nil {
		return nil, "", err
	}
	if c.buckets == nil {
		c.buckets = map[string]*bucket{}
	}
	c.buckets[name] = b
	return b, key, nil
}

func (b *bucket) useRegion(region string) error {
	core, err := minio.NewCore(b.settings.endpoint.Host, &minio.Options{
		Creds: b.settings.credentials, Secure: b.settings.endpoint.Scheme == location.HTTPS, Region: region,
		Transport: checkedTransport{withoutExpires{pacedTransport{b.transport, b.server}}}, BucketLookup: b.settings.addressing,
		MaxRetries: 1, // server.retry has the policy
	})
	if err == nil {
		b.current.Store(&connection{core, region})
	}
	return err
}

// withoutExpires hides a header that nothing here uses. The S3 library fails unless it is a date, although RFC 9111
// allows for any text.
type withoutExpires struct{ next http.RoundTripper }

func (t withoutExpires) RoundTrip(q *http.Request) (*http.Response, error) {
	r, err := t.next.RoundTrip(q)
	if err == nil {
		r.Header.Del("Expires")
	}
	return r, err
}

func (b *bucket) url(key string) string { return location.Redact("s3://" + b.name + "/" + key) }

// do makes a request, and retries it.
func (b *bucket) do(ctx context.Context, request func(*minio.Core) error) error {
	return b.server.retry(ctx, func() error { return b.once(request) })
}

// once makes a request. If the bucket turns out to be in another region, it repeats the request there.
func (b *bucket) once(request func(*minio.Core) error) error {
	conn := b.current.Load()
	err := request(conn.Core)
	if region := minio.ToErrorResponse(err).Region; region != conn.region && word.MatchString(region) {
		if err = b.useRegion(region); err == nil {
			err = request(b.current.Load().Core)
		}
	}
	if err == nil {
		return nil
	}
	return b.explain(err)
}

// word matches the name of a region or of an error.
var word = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9-]{0,63}$`)

// explain converts an error of the S3 library.
func (b *bucket) explain(err error) error {
	if failed, ok := errors.AsType[*answerError](err); ok {
		return failed.reason
	}
	answer := minio.ToErrorResponse(err)
	if answer.StatusCode == 0 && answer.Code == "" {
		return requestError(err)
	}
	refusal := refusalOf(answer.StatusCode, answer.Code)
	switch {
	case refusal.code == minio.NoSuchKey:
		return cause.Mark(refusal, fs.ErrNotExist)
	case refusal.status != http.StatusForbidden:
		return refusal
	case b.settings.credentials == nil:
		return cause.WithHint(refusal, "no credentials were found: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE; "+
			"on a cloud machine with a role, add --instance-role")
	}
	return cause.WithHint(refusal, "check that the credentials are current, belong to "+b.server.name+", and allow this")
}

// stat describes an object. It fails with fs.ErrNotExist.
func (b *bucket) stat(ctx context.Context, key string) (info minio.ObjectInfo, err error) {
	err = b.do(ctx, func(s3 *minio.Core) error {
		info, err = s3.StatObject(ctx, b.name, key, minio.StatObjectOptions{})
		return err
	})
	return info, err
}

// list calls visit for the objects whose keys start with prefix, until it returns false.
func (b *bucket) list(ctx context.Context, prefix string, visit func(minio.ObjectInfo) bool) error {
	options := minio.ListObjectsOptions{Prefix: prefix, Recursive: true, FetchOwner: new(false)}
	return b.do(ctx, func(s3 *minio.Core) error {
		for info := range s3.ListObjectsIter(ctx, b.name, options) {
			if info.Err != nil {
				return info.Err
			}
			if !visit(info) {
				return nil
			}
			options.StartAfter = info.Key // a retry continues here
		}
		return ctx.Err() // the library ends the listing silently
	})
}

// hasPrefix reports whether any key starts with prefix.
func (b *bucket) hasPrefix(ctx context.Context, prefix string) (found bool, err error) {
	err = b.list(ctx, prefix, func(minio.ObjectInfo) bool {
		found = true
		return false
	})
	return found, err
}

// bucketFile is the source of an object in a bucket.
type bucketFile struct {
	bucket *bucket
	key    string
}

func (b *bucket) object(name string, info minio.ObjectInfo) Object {
	address := fmt.Sprintf("%s %s/%s", b.settings.endpoint, b.name, info.Key)
	return Object{Name: name, URL: b.url(info.Key), Version: versionOf(info), address: address, server: b.server, source: bucketFile{b, info.Key}}
}

func versionOf(info minio.ObjectInfo) Version {
	// A listing has a more precise time than a download.
	modified := info.LastModified.Truncate(time.Second)
	return Version{Size: info.Size, ModTime: modified, Compression: compressionOf(info.ContentEncoding), tag: info.ETag}
}

func (f bucketFile) get(ctx context.Context, offset int64, v Version) (r response, err error) {
	var options minio.GetObjectOptions
	if offset > 0 {
		options.Set("Range", fmt.Sprintf("bytes=%d-", offset))
		options.Set("If-Match", `"`+v.tag+`"`)
	}
	err = f.bucket.once(func(s3 *minio.Core) error {
		body, info, header, err := s3.GetObject(ctx, f.bucket.name, f.key, options)
		if err != nil {
			return err
		}
		r = response{body: body, version: versionOf(info)}
		if err = r.applyRange(header); err != nil {
			_ = body.Close() // nothing was written
		}
		return err
	})
	return r, err
}

// confirm has nothing to do, because S3 never mixes two versions in one response.
func (bucketFile) confirm(context.Context, Version) error { return nil }
