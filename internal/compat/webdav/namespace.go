package webdav

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
	"github.com/meshnode/meshnode/internal/server/loopback"
)

func (h *handler) mkcol(w http.ResponseWriter, r *request) error {
	if r.ContentLength > 0 {
		return loopback.Errorf(http.StatusUnsupportedMediaType, "MKCOL must not have a body")
	}
	if err := h.locks.mayWrite(r.name, exists(r.info), r.tokens); err != nil {
		return err
	}
	if err := h.tree.Mkdir(r.Context(), r.name, dirMode); err != nil {
		return creating(err)
	}
	return writeStatus(w, http.StatusCreated)
}

func (h *handler) delete(w http.ResponseWriter, r *request) error {
	if !visible(r.info) {
		return errNotFound
	}
	if err := h.locks.mayRemove(r.name, r.tokens); err != nil {
		return err
	}
	if err := h.tree.Remove(r.Context(), r.name, true); err != nil {
		return err
	}
	h.locks.removed(r.name)
	return writeStatus(w, http.StatusNoContent)
}

// target is the destination of a COPY or MOVE.
type target struct {
	name      string
	exists    bool
	overwrite bool
	staged    bool // the tree cannot replace it in one step, because a directory is involved
}

// destination returns the clean path in the Destination header.
func destination(r *http.Request) (string, error) {
	to, err := url.Parse(r.Header.Get("Destination"))
	switch {
	case err != nil || to.Path == "":
		return "", loopback.Errorf(http.StatusBadRequest, "the Destination header must be a URL")
	case to.Host != "" && to.Host != r.Host:
		return "", loopback.Errorf(http.StatusBadGateway, "the destination is on another server")
	}
	return path.Join("/", to.Path), nil
}

// prepareTarget validates the destination of a COPY or MOVE.
func (h *handler) prepareTarget(r *request) (target, error) {
	name, err := destination(r.Request)
	switch {
	case err != nil:
		return target{}, err
	case treefs.Within(r.name, name) || treefs.Within(name, r.name):
		return target{}, loopback.Errorf(http.StatusForbidden, "source and destination are in each other")
	case !visible(r.info):
		return target{}, errNotFound
	}
	old, err := h.find(r.Context(), name)
	to := target{name: name, exists: exists(old), overwrite: r.Header.Get("Overwrite") != "F"}
	switch {
	case err != nil:
		return to, err
	case old.Kind == api.KindLink:
		return to, errLink
	case to.exists && !to.overwrite:
		return to, errPrecondition
	case !to.exists, old.Kind == api.KindFile && r.info.Kind == api.KindFile:
		return to, h.locks.mayWrite(name, to.exists, r.tokens)
	}
	to.staged = true
	return to, h.locks.mayRemove(name, r.tokens)
}

// finishTransfer reports the outcome of a COPY or MOVE.
func (h *handler) finishTransfer(w http.ResponseWriter, r *request, to target, err error) error {
	switch {
	case errors.Is(err, fs.ErrExist) && !to.overwrite:
		return errPrecondition
	case err != nil:
		return creating(err)
	}
	h.locks.setBase(to.name, r.info.CID)
	if to.exists {
		return writeStatus(w, http.StatusNoContent)
	}
	return writeStatus(w, http.StatusCreated)
}

// move drops the locks of the source and keeps those of the destination (RFC 4918, section 7.6).
func (h *handler) move(w http.ResponseWriter, r *request) error {
	if depth := r.Header.Get("Depth"); depth != "" && depth != "infinity" {
		return loopback.Errorf(http.StatusBadRequest, "the depth of a MOVE must be infinity")
	}
	if err := h.locks.mayRemove(r.name, r.tokens); err != nil {
		return err
	}
	to, err := h.prepareTarget(r)
	if err != nil {
		return err
	}
	err = h.transfer(r.Context(), to,
		func(ctx context.Context, name string) error { return h.tree.Rename(ctx, r.name, name, to.overwrite) },
		func(ctx context.Context, name string) error { return h.tree.Rename(ctx, name, r.name, false) })
	if err == nil {
		h.locks.removed(r.name)
	}
	return h.finishTransfer(w, r, to, err)
}

func (h *handler) copy(w http.ResponseWriter, r *request) error {
	recursive, err := infiniteDepth(r.Header)
	if err != nil {
		return err
	}
	modified, err := requestedTime(r.Header)
	if err != nil {
		return err
	}
	to, err := h.prepareTarget(r)
	if err != nil {
		return err
	}
	err = h.transfer(r.Context(), to, func(ctx context.Context, name string) error {
		if r.info.Kind == api.KindFolder {
			return h.copyDir(ctx, r.name, name, fs.FileMode(r.info.Mode), recursive)
		}
		return h.copyFile(ctx, r.name, name, to.overwrite, modified)
	}, func(ctx context.Context, name string) error { return h.tree.Remove(ctx, name, true) })
	return h.finishTransfer(w, r, to, err)
}

// infiniteDepth parses the Depth header of a COPY or LOCK, where it defaults to infinity.
func infiniteDepth(header http.Header) (bool, error) {
	switch header.Get("Depth") {
	case "", "infinity":
		return true, nil
	case "0":
		return false, nil
	}
	return false, loopback.Errorf(http.StatusBadRequest, "the depth must be 0 or infinity")
}

func (h *handler) copyFile(ctx context.Context, from, to string, overwrite bool, modified time.Time) error {
	file, err := h.tree.Open(ctx, from, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer file.Close(ctx)
	var base *api.Base
	if !overwrite {
		base = &api.Base{Strict: true}
	}
	_, err = h.tree.Put(ctx, to, api.FileInfo{Mode: file.Stat().Mode, ModTime: modified, Base: base}, contentOf(ctx, file))
	return err
}

func (h *handler) copyDir(ctx context.Context, from, to string, mode fs.FileMode, recursive bool) error {
	if err := h.tree.Mkdir(ctx, to, mode); err != nil || !recursive {
		return err
	}
	children, err := h.tree.List(ctx, from)
	if err != nil {
		return err
	}
	for _, child := range children {
		name := path.Base(child.Path)
		switch child.Kind {
		case api.KindFolder:
			err = h.copyDir(ctx, path.Join(from, name), path.Join(to, name), fs.FileMode(child.Mode), true)
		case api.KindFile:
			err = h.copyFile(ctx, path.Join(from, name), path.Join(to, name), true, time.Time{})
		}
		if err != nil {
			return err
		}
	}
	return nil
}
