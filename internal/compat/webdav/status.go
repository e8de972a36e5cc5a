package webdav

import (
	"errors"
	"io"
	"io/fs"
	"net/http"
	"syscall"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/server/loopback"
)

var (
	errNotFound     = loopback.Errorf(http.StatusNotFound, "no such file or folder")
	errNoParent     = loopback.Errorf(http.StatusConflict, "the parent folder does not exist")
	errPrecondition = loopback.Errorf(http.StatusPreconditionFailed, "the precondition does not hold")
	errLocked       = loopback.Errorf(http.StatusLocked, "the resource is locked")
	errLink         = loopback.Errorf(http.StatusForbidden, "the path is a symbolic link, which WebDAV cannot show or replace")
)

// statuses maps errors of the tree to HTTP statuses. The first match counts.
var statuses = []struct {
	err    error
	status int
}{
	{disk.ErrFull, http.StatusInsufficientStorage},
	{syscall.ENOSPC, http.StatusInsufficientStorage},
	{api.ErrUnreachable, http.StatusServiceUnavailable},
	{api.ErrChanged, http.StatusPreconditionFailed},
	{fs.ErrNotExist, http.StatusNotFound},
	{fs.ErrExist, http.StatusMethodNotAllowed},
	{api.ErrIsFolder, http.StatusMethodNotAllowed},
	{api.ErrNotFolder, http.StatusConflict},
	{api.ErrNotEmpty, http.StatusConflict},
	{fs.ErrPermission, http.StatusForbidden},
	{api.ErrInput, http.StatusBadRequest},
}

// statusOf returns the HTTP status for an error. An unknown error is a 503, so that a client
// retries instead of concluding that a file is gone.
func statusOf(err error) int {
	if r, ok := errors.AsType[*loopback.StatusError](err); ok {
		return r.Status
	}
	for _, s := range statuses {
		if errors.Is(err, s.err) {
			return s.status
		}
	}
	return http.StatusServiceUnavailable
}

func writeError(w http.ResponseWriter, err error) {
	status := statusOf(err)
	if status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "1")
	}
	http.Error(w, err.Error(), status)
}

// writeStatus sends a successful response that has no content of its own.
func writeStatus(w http.ResponseWriter, status int) error {
	w.WriteHeader(status)
	if status != http.StatusNoContent {
		_, _ = io.WriteString(w, http.StatusText(status)) // fails only if the client has gone
	}
	return nil
}

// creating adapts the error of an operation that creates a resource: a missing path is the parent.
func creating(err error) error {
	if errors.Is(err, fs.ErrNotExist) && !errors.Is(err, api.ErrUnreachable) {
		return errNoParent
	}
	return err
}
