package loopback

import (
	"fmt"
	"net/http"
)

// StatusError is an error that carries its HTTP status.
type StatusError struct {
	error
	Status int
}

// Errorf returns a StatusError.
func Errorf(status int, format string, args ...any) error {
	return &StatusError{fmt.Errorf(format, args...), status}
}

// Sandbox sets the headers for a response with untrusted content. An HTML page gets a unique origin
// and no scripts or forms, with which it could modify the tree. It sends no referrer, because knowing
// a CID is enough to read the file.
func Sandbox(header http.Header) {
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Content-Security-Policy", "sandbox")
	header.Set("Referrer-Policy", "no-referrer")
}
