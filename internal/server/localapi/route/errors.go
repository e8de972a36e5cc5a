package route

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"syscall"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/protocol"
)

var (
	// ErrStopping means that the call was canceled because the node is shutting down.
	ErrStopping = errors.New("the node is being stopped")
	// ErrOldNode means that the node does not know a route or a field. It was probably started before
	// this binary was upgraded.
	ErrOldNode = errors.New("the node runs an older release than this program")
	// ErrSandboxed is the answer to a request that a confined command may not make.
	ErrSandboxed = errors.New("a task in a sandbox may not make this request")
)

// errorKind maps a sentinel error to its wire code.
type errorKind struct {
	code     string
	sentinel error
	status   int // HTTP status
}

// errorKinds lists the errors that keep their identity across the socket. The first match wins, so
// more specific errors come first.
var errorKinds = []errorKind{
	{"unknown_job", api.ErrUnknownJob, http.StatusNotFound},
	{"unknown_task", api.ErrUnknownTask, http.StatusNotFound},
	{"not_found", api.ErrNotFound, http.StatusNotFound},
	{"not_finished", api.ErrNotFinished, http.StatusConflict},
	{"job_failed", api.ErrJobFailed, http.StatusConflict},
	{"no_capable_node", api.ErrNoCapableNode, http.StatusConflict},
	{"old_members", api.ErrOldMembers, http.StatusConflict},
	{"job_ended", api.ErrEnded, http.StatusConflict},
	{"not_drained", api.ErrNotDrained, http.StatusConflict},
	{"not_admin", protocol.ErrNotAdmin, http.StatusForbidden},
	{"not_submitter", api.ErrNotSubmitter, http.StatusForbidden},
	{"no_access", api.ErrNoAccess, http.StatusForbidden},
	{"port_closed", api.ErrPortClosed, http.StatusGatewayTimeout},
	{"sandboxed", ErrSandboxed, http.StatusForbidden},
	{"removed", protocol.ErrRemoved, http.StatusConflict},
	{"in_use", api.ErrInUse, http.StatusConflict},
	{"disk_full", api.ErrDiskFull, http.StatusInsufficientStorage},
	{"bad_input", api.ErrInput, http.StatusBadRequest},
	{"no_key", api.ErrNoKey, http.StatusNotFound},
	{"changed", api.ErrChanged, http.StatusConflict},
	{"maybe", api.ErrMaybe, http.StatusServiceUnavailable},
	{"unreachable", api.ErrUnreachable, http.StatusServiceUnavailable},
	{"not_folder", api.ErrNotFolder, http.StatusConflict},
	{"is_folder", api.ErrIsFolder, http.StatusConflict},
	{"not_empty", api.ErrNotEmpty, http.StatusConflict},
	{"not_pinned", api.ErrNotPinned, http.StatusNotFound},
	{"no_ipfs", api.ErrNoIPFS, http.StatusConflict},
	{"no_ipfs_peer", api.ErrNoIPFSPeer, http.StatusServiceUnavailable},
	{"not_on_ipfs", api.ErrNotOnIPFS, http.StatusNotFound},
	{"foreign", api.ErrForeign, http.StatusConflict},
	{"not_published", api.ErrNotPublished, http.StatusNotFound},
	{"not_exist", fs.ErrNotExist, http.StatusNotFound},
	{"exist", fs.ErrExist, http.StatusConflict},
	{"old_node", ErrOldNode, http.StatusBadRequest},
	{"stopping", ErrStopping, http.StatusServiceUnavailable},
}

// errorCauses lists the errors that refine those of errorKinds, whose codes are released. One that refines
// none is its own code, with the status of an internal error.
var errorCauses = []errorKind{
	{code: "no_submit_role", sentinel: cause.ErrNoSubmitRole},
	{code: "no_secret", sentinel: cause.ErrNoSecret},
	{code: "compile_failed", sentinel: cause.ErrCompile},
	{code: "bad_module", sentinel: cause.ErrBadModule},
	{code: "folder_cid", sentinel: cause.ErrDirectoryCID},
	{code: "drain_interrupted", sentinel: cause.ErrDrainInterrupted},
	{code: "cut_off", sentinel: cause.ErrCutOff},
	{code: "nowhere_to_drain", sentinel: api.ErrNowhere},
	{code: "no_space", sentinel: syscall.ENOSPC},
	{code: "permission", sentinel: fs.ErrPermission},
}

// codeInternal is the code of any other error.
const codeInternal = "internal"

// MaxErrorText limits an error's text. The error of a failed job includes up to 4 KiB of log, and
// must fit in a trailer after escaping.
const MaxErrorText = 8 << 10

// maxErrorPath limits the path in an error. It equals Linux's PATH_MAX.
const maxErrorPath = 4 << 10

// ErrorBody is an error on the wire.
type ErrorBody struct {
	Text  string `json:"error"`
	Code  string `json:"code"`
	Cause string `json:"cause,omitempty"`
	Op    string `json:"op,omitempty"`   // set for a *fs.PathError
	Path  string `json:"path,omitempty"` // set for a *fs.PathError

	Lacks []protocol.Lack `json:"lacks,omitempty"` // may be set for no_capable_node
}

// Fail writes an error response.
func Fail(w http.ResponseWriter, r *http.Request, err error) {
	body, status := EncodeError(r.Context(), err)
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body)
}

// EncodeError returns the wire form and the HTTP status of a call's error. A call that was canceled with
// the cause ErrStopping fails with that.
func EncodeError(call context.Context, err error) (*ErrorBody, int) {
	if errors.Is(err, context.Canceled) && errors.Is(context.Cause(call), ErrStopping) {
		err = ErrStopping
	}
	text := err.Error()
	if len(text) > MaxErrorText {
		text = text[:MaxErrorText/2] + "\n...\n" + text[len(text)-MaxErrorText/2:]
	}
	matches := func(k errorKind) bool { return errors.Is(err, k.sentinel) }
	kind, why := find(errorKinds, matches), find(errorCauses, matches)
	body := &ErrorBody{Text: text, Code: cmp.Or(kind.code, why.code, codeInternal), Cause: why.code, Lacks: protocol.LacksOf(err)}
	if at, ok := errors.AsType[*fs.PathError](err); ok && len(at.Path) <= maxErrorPath {
		body.Op, body.Path = at.Op, at.Path
	}
	return body, cmp.Or(kind.status, http.StatusInternalServerError)
}

// find returns the first matching kind, or the zero kind.
func find(kinds []errorKind, matches func(errorKind) bool) errorKind {
	if i := slices.IndexFunc(kinds, matches); i >= 0 {
		return kinds[i]
	}
	return errorKind{}
}

// Decode reverses EncodeError. The error has the original text and wraps the original sentinels,
// inside a *fs.PathError if the original had one.
func (b *ErrorBody) Decode() error {
	kind := find(errorKinds, func(k errorKind) bool { return k.code == b.Code }).sentinel
	if why := find(errorCauses, func(k errorKind) bool { return k.code == b.Cause }).sentinel; why != nil {
		kind = cause.Mark(cmp.Or(kind, why), why)
	}
	kind = protocol.WithLacks(kind, b.Lacks...)
	if b.Path == "" {
		return cause.Reword(kind, b.Text)
	}
	why := cmp.Or(kind, errors.New(b.Text))                             // a PathError must wrap an error
	if _, reason, ok := strings.Cut(b.Text, b.Op+" "+b.Path+": "); ok { // it may name nodes or files
		why = cause.Reword(kind, reason)
	}
	return cause.Reword(&fs.PathError{Op: b.Op, Path: b.Path, Err: why}, b.Text)
}
