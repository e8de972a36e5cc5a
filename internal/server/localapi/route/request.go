package route

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"sync"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/localfile"
	"github.com/meshnode/meshnode/protocol"
)

// MaxRequest limits a request's JSON. A job names at most 4,096 inputs and 256 files, with paths of up
// to 4 KiB. A job that lists the pieces of 131,072 tasks needs about 20 bytes for each.
const MaxRequest = 32 << 20

// Request is an encoded request.
type Request struct {
	Method, URL string
	Body        io.Reader
	Size        int64  // of the body, or 0 if it is unknown
	Quick       bool   // the node answers within seconds
	Upgrade     string // the protocol to switch to, if any
}

// Upload is embedded in a request whose body is raw content.
type Upload struct {
	Body io.Reader `json:"-"`
	Size int64     `json:"-"` // a client may leave it 0 if it is unknown, and a handler then gets -1
}

func (u *Upload) upload() *Upload { return u }

// A request can implement these interfaces.
type (
	uploader interface{ upload() *Upload }
	// A checker is checked both before it is sent and when it arrives.
	checker interface{ check() error }
	// A localPather names a file on the node's machine. The client makes the path absolute, because the
	// node has another working directory.
	localPather interface{ localPath() *string }
)

func check(q any) error {
	if l, ok := q.(localPather); ok {
		if err := Absolute(*l.localPath()); err != nil {
			return err
		}
	}
	if c, ok := q.(checker); ok {
		return c.check()
	}
	return nil
}

// Absolute fails with api.ErrInput unless all paths are absolute, and none names a descriptor of the
// process that opens it.
func Absolute(paths ...string) error {
	for _, path := range paths {
		if !filepath.IsAbs(path) {
			return fmt.Errorf("%w: the path %q is not absolute", api.ErrInput, path)
		}
		if localfile.NamesOwnProcess(path) {
			return fmt.Errorf("%w: %s is another file in the node's process; name the file itself, or update the client", api.ErrInput, path)
		}
	}
	return nil
}

// parameters returns the parts of the request *q that travel in the URL, by name, and whether it has
// others for a JSON body.
func parameters(q any) (all map[string]reflect.Value, body bool) {
	v := reflect.ValueOf(q).Elem()
	if v.Kind() != reflect.Struct {
		return map[string]reflect.Value{"cid": v}, false
	}
	all = map[string]reflect.Value{}
	for field, value := range v.Fields() {
		if name := field.Tag.Get("url"); name != "" {
			all[name] = value
		} else if field.Type != reflect.TypeFor[Upload]() {
			body = true
		}
	}
	return all, body
}

// encode encodes the request *q.
func (r Route) encode(q any) (_ *Request, err error) {
	if l, ok := q.(localPather); ok {
		path := *l.localPath()
		if *l.localPath(), err = localfile.Abs(path); err != nil {
			return nil, fmt.Errorf("finding %s: %w", path, err)
		}
	}
	if err := check(q); err != nil {
		return nil, err
	}
	out := &Request{Quick: r.options&quick != 0}
	out.Method, out.URL, _ = strings.Cut(r.Pattern, " ")
	all, body := parameters(q)
	query := url.Values{}
	for name, v := range all {
		text := fmt.Sprint(v)
		if v.Kind() == reflect.Struct {
			data, err := json.Marshal(v.Interface())
			if err != nil {
				return nil, fmt.Errorf("encoding a request: %w", err)
			}
			text = string(data)
		}
		if wildcard := "{" + name + "}"; strings.Contains(out.URL, wildcard) {
			out.URL = strings.Replace(out.URL, wildcard, url.PathEscape(text), 1)
		} else if !v.IsZero() || v.Kind() == reflect.Struct {
			query.Set(name, text)
		}
	}
	if len(query) > 0 {
		out.URL += "?" + query.Encode()
	}
	if up, ok := q.(uploader); ok {
		out.Body = &uploadReader{r: up.upload().Body}
		out.Size = up.upload().Size
	} else if body {
		data, err := json.Marshal(q)
		if err != nil {
			return nil, fmt.Errorf("encoding a request: %w", err)
		}
		out.Body = bytes.NewReader(data)
	}
	return out, nil
}

// decode reverses encode.
func (r Route) decode(w http.ResponseWriter, req *http.Request, q any) error {
	all, body := parameters(q)
	for name, v := range all {
		text := req.PathValue(name)
		text = cmp.Or(text, req.URL.Query().Get(name))
		if err := decodeParameter(req, name, text, v.Addr().Interface()); err != nil {
			return err
		}
	}
	if up, ok := q.(uploader); ok {
		*up.upload() = Upload{req.Body, req.ContentLength}
	} else if body {
		// Reading to the end lets net/http detect a client that disconnects.
		b, err := io.ReadAll(http.MaxBytesReader(w, req.Body, MaxRequest))
		if err != nil {
			return fmt.Errorf("%w: reading the request: %w", api.ErrInput, err)
		}
		if err := DecodeJSON(req, b, q); err != nil {
			return err
		}
	}
	return check(q)
}

func decodeParameter(r *http.Request, name, text string, into any) (err error) {
	switch into := into.(type) {
	case *string:
		*into = text
	case *bool:
		*into = text == "true"
	case *int:
		if *into, err = strconv.Atoi(text); err != nil && text != "" {
			return fmt.Errorf("%w: the %s must be a number", api.ErrInput, name)
		}
	case *protocol.CID:
		if *into, err = protocol.ParseCID(text); err != nil {
			return fmt.Errorf("%w: %w", api.ErrInput, err)
		}
	default:
		return DecodeJSON(r, []byte(text), into)
	}
	return nil
}

// uploadReader records read errors, so that they are not blamed on the node.
type uploadReader struct {
	r   io.Reader
	mu  sync.Mutex // the HTTP client reads in its own goroutine
	err error
}

func (u *uploadReader) Read(b []byte) (int, error) {
	n, err := u.r.Read(b)
	if err != nil && !errors.Is(err, io.EOF) {
		u.mu.Lock()
		u.err = err
		u.mu.Unlock()
	}
	return n, err
}

// explain replaces the error of a call with the read error that caused it, if any.
func (u *uploadReader) explain(err error) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.err != nil {
		return fmt.Errorf("reading the content to send: %w", u.err)
	}
	return err
}
