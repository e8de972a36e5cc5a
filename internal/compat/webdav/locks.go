package webdav

import (
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/server/loopback"
)

// maxLockTimeout is the longest time that a lock lasts without a refresh, so that the lock of a
// crashed client expires.
const maxLockTimeout = time.Hour

// lockBody is the body of a LOCK request. An empty body refreshes a lock.
type lockBody struct {
	XMLName   xml.Name  `xml:"DAV: lockinfo"`
	Exclusive *struct{} `xml:"lockscope>exclusive"`
	Shared    *struct{} `xml:"lockscope>shared"`
	Write     *struct{} `xml:"locktype>write"`
	Owner     struct {
		Href string `xml:"href"`
		Text string `xml:",chardata"`
	} `xml:"owner"`
}

func (b lockBody) owner() string {
	if b.Owner.Href != "" {
		return dav("href", escape(b.Owner.Href))
	}
	return escape(b.Owner.Text)
}

func (h *handler) lock(w http.ResponseWriter, r *request) error {
	var body lockBody
	switch present, err := readXML(r, &body); {
	case err != nil:
		return err
	case !present:
		return h.refreshLock(w, r)
	case body.Write == nil || (body.Exclusive == nil) == (body.Shared == nil):
		return loopback.Errorf(http.StatusBadRequest, "lockinfo must ask for an exclusive or a shared write lock")
	case r.info.Kind == api.KindLink:
		return errLink
	}
	deep, err := infiniteDepth(r.Header)
	if err != nil {
		return err
	}
	l, err := h.locks.create(davLock{
		root: r.name, deep: deep, shared: body.Shared != nil, owner: body.owner(),
		timeout: lockTimeout(r.Header), base: r.info.CID,
	})
	if err != nil {
		return err
	}
	status := http.StatusOK
	if !exists(r.info) {
		if status, err = h.createLocked(r, l.token); err != nil {
			h.locks.release(r.name, l.token)
			return err
		}
	}
	w.Header().Set("Lock-Token", "<"+l.token+">")
	return writeXML(w, status, "prop", dav("lockdiscovery", activeLocks(l)))
}

// createLocked creates the empty file that a lock on a missing resource reserves. The write is
// conditional, so that it cannot empty a file that another node has just created.
func (h *handler) createLocked(r *request, token string) (status int, err error) {
	if err := h.locks.mayWrite(r.name, false, append(r.tokens, token)); err != nil {
		return 0, err
	}
	status = http.StatusCreated
	info, err := h.tree.Put(r.Context(), r.name, api.FileInfo{Mode: fileMode, Base: &api.Base{Strict: true}}, strings.NewReader(""))
	if errors.Is(err, api.ErrChanged) {
		status = http.StatusOK
		info, err = h.find(r.Context(), r.name)
	}
	if err != nil {
		return 0, creating(err)
	}
	h.locks.setBase(r.name, info.CID)
	return status, nil
}

func (h *handler) refreshLock(w http.ResponseWriter, r *request) error {
	if len(r.tokens) == 0 {
		return loopback.Errorf(http.StatusBadRequest, "a LOCK without a body must name a lock in the If header")
	}
	l, err := h.locks.refresh(r.name, r.tokens, lockTimeout(r.Header))
	if err != nil {
		return err
	}
	return writeXML(w, http.StatusOK, "prop", dav("lockdiscovery", activeLocks(l)))
}

func (h *handler) unlock(w http.ResponseWriter, r *request) error {
	token := strings.Trim(r.Header.Get("Lock-Token"), "<> ")
	if token == "" {
		return loopback.Errorf(http.StatusBadRequest, "UNLOCK needs a Lock-Token header")
	}
	if !h.locks.release(r.name, token) {
		return loopback.Errorf(http.StatusConflict, "the resource has no lock with this token")
	}
	return writeStatus(w, http.StatusNoContent)
}

// lockTimeout returns the first timeout that the client asks for, up to maxLockTimeout.
func lockTimeout(header http.Header) time.Duration {
	first, _, _ := strings.Cut(header.Get("Timeout"), ",")
	seconds, err := strconv.ParseUint(strings.TrimPrefix(strings.TrimSpace(first), "Second-"), 10, 32)
	if err != nil {
		return maxLockTimeout
	}
	return min(time.Duration(seconds)*time.Second, maxLockTimeout)
}

// lockKind formats the scope and type of a lock.
func lockKind(shared bool) string {
	scope := "<D:exclusive/>"
	if shared {
		scope = "<D:shared/>"
	}
	return dav("lockscope", scope) + dav("locktype", "<D:write/>")
}

// activeLocks formats the value of the lockdiscovery property.
func activeLocks(locks ...davLock) string {
	var out strings.Builder
	for _, l := range locks {
		depth := "0"
		if l.deep {
			depth = "infinity"
		}
		out.WriteString(dav("activelock", lockKind(l.shared), dav("depth", depth), dav("owner", l.owner),
			dav("timeout", fmt.Sprintf("Second-%.0f", time.Until(l.expires).Abs().Seconds())),
			dav("locktoken", dav("href", l.token)), dav("lockroot", href(l.root, false))))
	}
	return out.String()
}
