package remote

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/base/cause"
)

const (
	// retryTimeout is how long a request may keep failing. It covers the restart of a server.
	retryTimeout = 2 * time.Minute
	// firstTries bounds the requests to a server that has never answered, whose address is probably wrong.
	firstTries = 4
	// maxFruitless bounds the successive responses to a download that bring no new byte.
	maxFruitless = 6
	// The pause between two tries doubles from firstPause to maxPause.
	firstPause = 250 * time.Millisecond
	maxPause   = 5 * time.Second
)

// errTransient marks a failure that may not recur.
var errTransient = errors.New("transient failure")

// server retries the requests to one server.
type server struct {
	client    *Client
	name      string
	answered  atomic.Bool               // a request has succeeded
	failing   atomic.Bool               // a failure was reported, and no request has succeeded since
	notBefore atomic.Pointer[time.Time] // the end of its Retry-After, or nil
}

// retry calls try until it succeeds, or fails with an error that is not errTransient.
func (s *server) retry(ctx context.Context, try func() error) error {
	var deadline time.Time
	pauses := backoff.Policy{First: cmp.Or(s.client.firstPause, firstPause), Max: maxPause}
	for tries := 1; ; tries++ {
		err := try()
		switch {
		case err == nil:
			s.answered.Store(true)
			s.failing.Store(false)
			return nil
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case !errors.Is(err, errTransient):
			return err
		case tries == 1:
			deadline = time.Now().Add(cmp.Or(s.client.retryTimeout, retryTimeout))
		}
		asked := s.askedWait()
		if asked > 0 && asked > time.Until(deadline) {
			return fmt.Errorf("%w, and asks to try again in %v", err, asked.Round(time.Second))
		}
		isThere := s.answered.Load() || s.notBefore.Load() != nil
		neverAnswered := !isThere && tries >= firstTries
		if neverAnswered || time.Now().After(deadline) {
			return fmt.Errorf("gave up after %d tries: %w", tries, err)
		}
		if isThere && !s.failing.Swap(true) {
			s.client.notef("%s: %v; retrying", s.name, err)
		}
		select {
		case <-time.After(max(pauses.Delay(tries-1), asked)):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// statusError is a server's refusal. It has none of the response's text, which may repeat the request.
type statusError struct {
	status int
	code   string // S3's name for it, or ""
}

// refusalOf returns a refusal with S3's code, unless that is more than a word.
func refusalOf(status int, code string) *statusError {
	if !word.MatchString(code) {
		code = ""
	}
	return &statusError{status: status, code: code}
}

func (e *statusError) Error() string {
	text := fmt.Sprintf("the server answered %d %s", e.status, http.StatusText(e.status))
	if e.status == http.StatusOK {
		text += " with an error"
	}
	if e.code != "" {
		text += " (" + e.code + ")"
	}
	return text
}

// Is implements the test for errTransient. S3 reports some transient failures with the status 200, 400 or 409.
func (e *statusError) Is(target error) bool {
	if target != errTransient {
		return false
	}
	switch e.code {
	case "InternalError", "ServiceUnavailable", "RequestTimeout", "SlowDown", "IncompleteBody", "BadDigest":
		return true
	case "ConditionalRequestConflict", "OperationAborted": // another request for the object was in progress
		return true
	}
	switch e.status {
	case http.StatusRequestTimeout, http.StatusTooManyRequests:
		return true
	case http.StatusNotImplemented, http.StatusInsufficientStorage:
		return false
	}
	return e.status >= http.StatusInternalServerError
}

// statusOf returns the status of a refusal, or 0 for any other error.
func statusOf(err error) int {
	if refusal, ok := errors.AsType[*statusError](err); ok {
		return refusal.status
	}
	return 0
}

// secretPart matches the user or the query of a URL inside a message.
var secretPart = regexp.MustCompile(`[^\s/"]*@|\?[^\s"]*`)

// Redact removes the users and queries of URLs from the text of an error.
func Redact(err error) error { return cause.Reword(err, secretPart.ReplaceAllString(err.Error(), "")) }

// requestError removes URLs' credentials from the error of a request, and marks it if the connection failed.
func requestError(err error) error {
	broken := isBroken(err)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err
	}
	err = Redact(err)
	if broken {
		return cause.Mark(err, errTransient)
	}
	return err
}

// isBroken reports whether a request failed because of its connection, and so may succeed on another.
func isBroken(err error) bool {
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		return false
	}
	if errors.Is(err, ErrPlainHTTP) || errors.Is(err, errRedirect) {
		return false
	}
	_, inRequest := errors.AsType[*url.Error](err)
	_, inNetwork := errors.AsType[*net.OpError](err)
	return inRequest || inNetwork || errors.Is(err, io.ErrUnexpectedEOF)
}
