package localapi

import (
	"errors"
	"io/fs"
	"net/http"
	"strings"
	"unicode"

	"github.com/meshnode/meshnode/node"
)

var (
	// ErrStopping means that the call was canceled because the node is shutting down.
	ErrStopping = errors.New("the node is being stopped")
	// ErrGone means that the node exited or stopped responding during a call.
	ErrGone = errors.New("the node went away")
	// ErrOldNode means that the node does not know a route or a field. It was probably started before
	// this binary was upgraded.
	ErrOldNode = errors.New("the node runs an older release than this program")
	// ErrForbidden means that the peer process belongs to another user.
	ErrForbidden = errors.New("the socket belongs to another user")
	// ErrNoEntry means that the user lacks permission to enter the node's directory.
	ErrNoEntry = errors.New("you may not enter the node's directory")
)

// NotRunningError is returned by Dial when no node serves the directory.
type NotRunningError struct{ Dir string }

func (e *NotRunningError) Error() string {
	dir := e.Dir
	if strings.ContainsFunc(dir, func(r rune) bool {
		return !strings.ContainsRune("/._-+:@", r) && !unicode.IsLetter(r) && !unicode.IsDigit(r)
	}) {
		dir = "'" + strings.ReplaceAll(dir, "'", `'\''`) + "'" // shell quoting
	}
	return "no node is running in " + e.Dir + "; start one with: meshnode --dir " + dir + " start"
}

// errorKind maps a sentinel error to its wire code.
type errorKind struct {
	code     string
	sentinel error
	status   int // HTTP status
}

// errorKinds lists the errors that keep their identity across the socket. The first match wins, so
// more specific errors come first.
func errorKinds() []errorKind {
	return []errorKind{
		{"unknown_job", node.ErrUnknownJob, http.StatusNotFound},
		{"unknown_task", node.ErrUnknownTask, http.StatusNotFound},
		{"not_found", node.ErrNotFound, http.StatusNotFound},
		{"not_finished", node.ErrNotFinished, http.StatusConflict},
		{"job_failed", node.ErrJobFailed, http.StatusConflict},
		{"no_capable_node", node.ErrNoCapableNode, http.StatusConflict},
		{"job_ended", node.ErrEnded, http.StatusConflict},
		{"not_drained", node.ErrNotDrained, http.StatusConflict},
		{"not_admin", node.ErrNotAdmin, http.StatusForbidden},
		{"not_submitter", node.ErrNotSubmitter, http.StatusForbidden},
		{"sandboxed", ErrSandboxed, http.StatusForbidden},
		{"removed", node.ErrRemoved, http.StatusConflict},
		{"in_use", node.ErrInUse, http.StatusConflict},
		{"disk_full", node.ErrDiskFull, http.StatusInsufficientStorage},
		{"bad_input", node.ErrInput, http.StatusBadRequest},
		{"no_key", node.ErrNoKey, http.StatusNotFound},
		{"changed", node.ErrChanged, http.StatusConflict},
		{"maybe", node.ErrMaybe, http.StatusServiceUnavailable},
		{"unreachable", node.ErrUnreachable, http.StatusServiceUnavailable},
		{"not_folder", node.ErrNotFolder, http.StatusConflict},
		{"is_folder", node.ErrIsFolder, http.StatusConflict},
		{"not_empty", node.ErrNotEmpty, http.StatusConflict},
		{"not_pinned", node.ErrNotPinned, http.StatusNotFound},
		{"no_ipfs", node.ErrNoIPFS, http.StatusConflict},
		{"no_ipfs_peer", node.ErrNoIPFSPeer, http.StatusServiceUnavailable},
		{"not_on_ipfs", node.ErrNotOnIPFS, http.StatusNotFound},
		{"foreign", node.ErrForeign, http.StatusConflict},
		{"not_published", node.ErrNotPublished, http.StatusNotFound},
		{"not_exist", fs.ErrNotExist, http.StatusNotFound},
		{"exist", fs.ErrExist, http.StatusConflict},
		{"old_node", ErrOldNode, http.StatusBadRequest},
		{"stopping", ErrStopping, http.StatusServiceUnavailable},
	}
}

// codeInternal is the code of any error that is not in errorKinds.
const codeInternal = "internal"

// maxErrorText limits an error's text. The error of a failed job includes up to 4 KiB of log, and
// must fit in a trailer after escaping.
const maxErrorText = 8 << 10

// maxErrorPath limits the path in an error. It equals Linux's PATH_MAX.
const maxErrorPath = 4 << 10

// errorBody is an error on the wire.
type errorBody struct {
	Text string `json:"error"`
	Code string `json:"code"`
	Op   string `json:"op,omitempty"`   // set for a *fs.PathError
	Path string `json:"path,omitempty"` // set for a *fs.PathError
}

// encodeError returns the wire form of err and its HTTP status.
func encodeError(err error) (errorBody, int) {
	text := err.Error()
	if len(text) > maxErrorText {
		text = text[:maxErrorText/2] + "\n...\n" + text[len(text)-maxErrorText/2:]
	}
	body, status := errorBody{Text: text, Code: codeInternal}, http.StatusInternalServerError
	var at *fs.PathError
	if errors.As(err, &at) && len(at.Path) <= maxErrorPath {
		body.Op, body.Path = at.Op, at.Path
	}
	for _, k := range errorKinds() {
		if errors.Is(err, k.sentinel) {
			body.Code, status = k.code, k.status
			break
		}
	}
	return body, status
}

// remoteError is an error returned by the node. It has the original text and wraps the original
// sentinel, inside a *fs.PathError if the original had one.
type remoteError struct {
	text    string
	wrapped error
}

func (e *remoteError) Error() string { return e.text }
func (e *remoteError) Unwrap() error { return e.wrapped }

// decode reverses encodeError.
func (b errorBody) decode() error {
	err := &remoteError{text: b.Text}
	for _, k := range errorKinds() {
		if k.code == b.Code {
			err.wrapped = k.sentinel
		}
	}
	if b.Path == "" {
		return err
	}
	why := err.wrapped
	if why == nil { // a PathError must wrap an error
		why = errors.New(b.Text)
	}
	if _, reason, ok := strings.Cut(b.Text, b.Op+" "+b.Path+": "); ok { // it may name nodes or files
		why = &remoteError{reason, err.wrapped}
	}
	return &remoteError{b.Text, &fs.PathError{Op: b.Op, Path: b.Path, Err: why}}
}
