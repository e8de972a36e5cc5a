package webui

import (
	"context"
	"crypto/subtle"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"strconv"
	"time"

	"github.com/meshnode/meshnode/internal/core/job/recap"
	"github.com/meshnode/meshnode/protocol"
)

// picturePolicy keeps a picture from running or loading anything, even if a browser opens it as a document.
const picturePolicy = "default-src 'none'; style-src 'unsafe-inline'; img-src data:; sandbox"

// recapView is the response of /api/jobs/{job}/script.
type recapView struct {
	Setup      recap.Setup `json:"setup"`       // empty once the job's input has expired
	Files      []fileView  `json:"files"`       // null until the script has ended, and on a read-only page
	IsCut      bool        `json:"is_cut"`      // there may be more files
	IsStopped  bool        `json:"is_stopped"`  // they may be incomplete
	FilesError string      `json:"files_error"` // why they are unknown
}

// script describes what a job's script has run and returned.
func (s *server) script(r *http.Request, job protocol.CID) (any, error) {
	var v recapView
	v.Setup, _ = recap.ReadSetup(r.Context(), s.node, job) // the rest is valid without it
	if _, maySeeFiles := s.node.(Doer); !maySeeFiles {
		return v, nil
	}

	g, err := s.galleries.of(r.Context(), s.node, job)
	if err != nil {
		v.FilesError = err.Error()
	} else if g != nil {
		v.Files = g.files
		v.IsCut = g.isCut
		v.IsStopped = g.report.IsStopped
	}
	return v, nil
}

// linkReturnedFile returns a one-time link to one of a script's files.
func (s *server) linkReturnedFile(r *http.Request, job protocol.CID) (any, error) {
	g, err := s.galleries.of(r.Context(), s.node, job)
	if err != nil {
		return nil, err
	}
	// A name would not do, because JSON cannot carry one that is not UTF-8.
	index, err := strconv.Atoi(r.URL.Query().Get("file"))
	isListed := g != nil && index >= 0 && index < len(g.files)
	if err != nil || !isListed {
		return nil, fmt.Errorf("the job has returned no such file: %w", fs.ErrNotExist)
	}

	d := download{name: g.files[index].Name, size: g.files[index].Size}
	d.write = func(ctx context.Context, w io.Writer) error { return g.report.Copy(ctx, s.node, index, w) }
	return map[string]string{"once": s.links.add(d, time.Now())}, nil
}

// picture serves a picture of a gallery. An image element cannot send the token, so the address has the gallery's code.
func (s *server) picture(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	report, _ := protocol.ParseCID(q.Get("report")) // no gallery has an invalid one
	g, isKnown := s.galleries.all.Get(report)
	if !isKnown || subtle.ConstantTimeCompare([]byte(q.Get("code")), []byte(g.code)) != 1 {
		writeError(w, http.StatusUnauthorized, "this link has expired; reload the job's page")
		return
	}
	index, err := strconv.Atoi(q.Get("file"))
	content, isPicture := g.pictures[index]
	if err != nil || !isPicture {
		writeError(w, http.StatusNotFound, "the job has no such picture")
		return
	}

	h := w.Header()
	h.Set("Content-Security-Policy", picturePolicy)
	h.Set("Content-Type", pictureType(g.files[index].Name))
	h.Set("Content-Disposition", "attachment") // only an image element shows it
	_, _ = w.Write(content)                    // fails only if the browser disconnected
}
