package oci

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/google/go-containerregistry/pkg/v1/remote/transport"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/cli/remote"
)

// redact removes from the error of a request whatever may hold credentials: the text of a response, which
// may repeat the request, and the query of a URL, which may be signed.
func redact(err error) error {
	text, _, _ := strings.Cut(err.Error(), "\n") // the library appends a token server's unexpected answer
	if refusal, ok := errors.AsType[*transport.Error](err); ok {
		text = describeRefusal(refusal)
	}
	return remote.Redact(cause.Reword(err, text))
}

func describeRefusal(e *transport.Error) string {
	server := "the server"
	if e.Request != nil {
		server = e.Request.URL.Host
	}
	text := fmt.Sprintf("%s answered %d %s", server, e.StatusCode, http.StatusText(e.StatusCode))
	if len(e.Errors) > 0 && e.Errors[0].Code != "" {
		text += fmt.Sprintf(" (%s)", e.Errors[0].Code)
	}
	return text
}

// redactor redacts the errors of a transport. Any request may fail while it renews its token.
type redactor struct{ next http.RoundTripper }

func (r redactor) RoundTrip(q *http.Request) (*http.Response, error) {
	response, err := r.next.RoundTrip(q)
	if err != nil {
		return nil, redact(err)
	}
	return response, nil
}
