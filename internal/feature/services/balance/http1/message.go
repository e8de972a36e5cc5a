// Package http1 finds the boundaries of HTTP/1 messages, so that a proxy can pass them on unchanged.
//
// It refuses every message whose length two programs might understand differently. Package net/http
// would decode and encode each header, which costs more than all the rest of a forward.
//
// A Message is not safe for concurrent use.
package http1

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
)

const (
	// MaxHead bounds the head of a message, and the trailers.
	MaxHead = 64 << 10
	// MaxWhole is the longest body that is read together with its head.
	MaxWhole = 64 << 10
	// maxKept is the largest buffer that Release keeps.
	maxKept = 16 << 10
)

// The lengths of bodies that do not state theirs.
const (
	chunked    = -1
	untilClose = -2
)

// ErrMalformed reports a message that is invalid, ambiguous or too long.
var ErrMalformed = errors.New("malformed HTTP message")

func malformed(why string) error { return fmt.Errorf("%w: %s", ErrMalformed, why) }

// Message is the start of a request or a response. The zero value is ready to read one.
type Message struct {
	// Bytes are the head and, if the message is whole, the body.
	Bytes []byte

	Method    string // of a request
	Status    int    // of a response
	KeepAlive bool   // the sender allows another message on its connection
	Upgrade   bool   // the request asks for a tunnel, or the response grants one

	length int64 // of the body, as the head states it
	unread int64 // the length of the body that is not in Bytes
}

// Whole reports whether Bytes holds the whole message.
func (m *Message) Whole() bool { return m.unread == 0 }

// EndsWithConnection reports whether only the end of the connection marks the end of the body.
func (m *Message) EndsWithConnection() bool { return m.unread == untilClose }

// Interim reports whether another response to the same request follows.
func (m *Message) Interim() bool { return m.Status < http.StatusOK && !m.Upgrade }

func (m *Message) forbidsBody() bool {
	return m.Status < http.StatusOK || m.Status == http.StatusNoContent || m.Status == http.StatusNotModified
}

// InStep reports whether even a careless server is at the start of a message after an exchange. Such a server takes
// a body that it had no use for as the next request, and sends a body where none is allowed. After an error it
// may close the connection without notice, as uvicorn does.
func InStep(request, response *Message) bool {
	if response.Status >= http.StatusBadRequest {
		return false
	}
	takesBody := request.Method == http.MethodPost || request.Method == http.MethodPut || request.Method == http.MethodPatch
	usedBody := takesBody && response.Status/100 == 2
	if request.length != 0 && !usedBody {
		return false
	}
	announcesBody := response.length > 0 || response.length == chunked
	mayAddBody := request.Method == http.MethodHead || response.forbidsBody() && announcesBody
	return !mayAddBody
}

// Release frees a large buffer.
func (m *Message) Release() {
	if cap(m.Bytes) > maxKept {
		m.Bytes = nil
	}
}

// ReadRequest reads the head of a request, and a short body.
func (m *Message) ReadRequest(r *bufio.Reader) error {
	*m = Message{Bytes: m.Bytes[:0]}
	line, err := m.readLine(r)
	if err == nil && len(line) == 0 { // some clients end a body with an empty line
		m.Bytes = m.Bytes[:0]
		line, err = m.readLine(r)
	}
	if err != nil {
		return err
	}
	method, rest, _ := bytes.Cut(line, []byte(" "))
	target, version, _ := bytes.Cut(rest, []byte(" "))
	if !isToken(method) || len(target) == 0 {
		return malformed("invalid request line")
	}
	m.Method = methodName(method)
	f, err := m.readFields(r, version)
	if err != nil {
		return err
	}
	m.Upgrade = f.upgrade || m.Method == http.MethodConnect
	if f.length != untilClose {
		m.length = f.length
	}
	m.unread = m.length
	if f.expect { // the client waits for the server's consent
		return nil
	}
	return m.readShortBody(r)
}

// ReadResponse reads the head of the response to a request with the given method, and a short body.
func (m *Message) ReadResponse(r *bufio.Reader, method string) error {
	*m = Message{Bytes: m.Bytes[:0]}
	line, err := m.readLine(r)
	if err != nil {
		return err
	}
	version, rest, _ := bytes.Cut(line, []byte(" "))
	code, _, _ := bytes.Cut(rest, []byte(" "))
	if m.Status, err = strconv.Atoi(string(code)); err != nil || len(code) != 3 || m.Status < http.StatusContinue {
		return malformed("invalid status line")
	}
	f, err := m.readFields(r, version)
	if err != nil {
		return err
	}
	m.length = f.length
	connected := method == http.MethodConnect && m.Status/100 == 2
	m.Upgrade = connected || m.Status == http.StatusSwitchingProtocols
	if m.forbidsBody() || connected || method == http.MethodHead {
		return nil
	}
	m.unread = f.length
	if f.length == untilClose {
		m.KeepAlive = false
	}
	return m.readShortBody(r)
}

func (m *Message) readShortBody(r *bufio.Reader) error {
	if m.unread <= 0 || m.unread > MaxWhole {
		return nil
	}
	head, size := len(m.Bytes), int(m.unread)
	m.Bytes = slices.Grow(m.Bytes, size)[:head+size]
	m.unread = 0
	_, err := io.ReadFull(r, m.Bytes[head:])
	return unexpected(err)
}

// readLine appends a line of the head to m.Bytes, and returns it without its end.
func (m *Message) readLine(r *bufio.Reader) (line []byte, err error) {
	m.Bytes, line, err = appendLine(m.Bytes, r, MaxHead-len(m.Bytes))
	return line, err
}

// appendLine appends a line of at most limit bytes to b. It also returns the line without its end.
func appendLine(b []byte, r *bufio.Reader, limit int) (all, line []byte, err error) {
	start := len(b)
	for more := true; more; {
		var part []byte
		part, err = r.ReadSlice('\n')
		if len(b)-start+len(part) > limit {
			return b, nil, malformed("the headers are too long")
		}
		b = append(b, part...)
		more = errors.Is(err, bufio.ErrBufferFull)
	}
	if err != nil {
		return b, nil, unexpected(err)
	}
	line, complete := bytes.CutSuffix(b[start:], []byte("\r\n"))
	if !complete || bytes.IndexByte(line, '\r') >= 0 {
		return b, nil, malformed("a line must end with CR LF")
	}
	return b, line, nil
}

func unexpected(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// methodName allocates only for a rare method.
func methodName(method []byte) string {
	for _, name := range [...]string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodHead} {
		if string(method) == name {
			return name
		}
	}
	return string(method)
}
