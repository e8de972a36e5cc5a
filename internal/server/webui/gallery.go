package webui

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"path"
	"strings"
	"unicode/utf8"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshnode/meshnode/internal/core/job/recap"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxGalleries bounds the reports whose previews are in memory.
	maxGalleries = 4
	// maxReport bounds the bytes that are fetched to list a script's files.
	maxReport = 256 << 20
	// maxPreviews and maxPreviewBytes bound the files of one report that are shown.
	maxPreviews     = 64
	maxPreviewBytes = 16 << 20
	// maxText bounds a text file that is shown.
	maxText = 16 << 10
)

// pictureType returns the media type of a picture by its name, or "" for any other file.
func pictureType(name string) string {
	switch extension := strings.ToLower(path.Ext(name)); extension {
	case ".png", ".gif", ".webp", ".jpeg":
		return "image/" + extension[1:]
	case ".jpg":
		return "image/jpeg"
	case ".svg":
		return "image/svg+xml"
	}
	return ""
}

// fileView is a file that a script has returned.
type fileView struct {
	recap.File
	Picture string `json:"picture,omitempty"` // its address, if it is shown as one
	Text    string `json:"text,omitempty"`    // its content, if it is shown as text
}

// gallery has the files of one report, and the contents of those that are shown. It does not change.
type gallery struct {
	report   recap.Report
	code     string // proves that a request for a picture comes from the page
	files    []fileView
	isCut    bool
	pictures map[int][]byte // by index in files
}

// galleries holds those of the most recently viewed reports.
type galleries struct {
	all *lru.Cache[protocol.CID, *gallery]
}

func newGalleries() galleries {
	all, _ := lru.New[protocol.CID, *gallery](maxGalleries) // fails only for a size below one
	return galleries{all}
}

// of returns the gallery of a job's script, or nil if that has no report.
func (s galleries) of(ctx context.Context, from recap.Source, job protocol.CID) (*gallery, error) {
	report, err := recap.FindReport(ctx, from, job)
	if err != nil || !report.ID.Defined() {
		return nil, err
	}
	if g, isKnown := s.all.Get(report.ID); isKnown {
		return g, nil
	}
	g, err := readGallery(ctx, from, report)
	if err != nil {
		return nil, err
	}
	if other, hasLost, _ := s.all.PeekOrAdd(report.ID, g); hasLost { // to a concurrent request, whose code counts
		return other, nil
	}
	return g, nil
}

func readGallery(ctx context.Context, from recap.Source, report recap.Report) (*gallery, error) {
	var contents []*bytes.Buffer // for each file; nil unless it may be shown
	previews, room := 0, int64(maxPreviewBytes)
	listing, err := report.List(ctx, from, maxReport, func(f recap.File) io.Writer {
		mayBeShown := pictureType(f.Name) != "" || f.Size <= maxText
		if !mayBeShown || previews == maxPreviews || f.Size > room {
			contents = append(contents, nil)
			return nil
		}
		previews++
		room -= f.Size
		contents = append(contents, new(bytes.Buffer))
		return contents[len(contents)-1]
	})
	if err != nil {
		return nil, err
	}

	g := &gallery{report: report, code: rand.Text(), files: []fileView{}, isCut: listing.IsCut, pictures: map[int][]byte{}}
	for i, f := range listing.Files {
		view := fileView{File: f}
		switch content := contents[i]; {
		case content == nil || int64(content.Len()) != f.Size:
		case pictureType(f.Name) != "":
			g.pictures[i] = content.Bytes()
			view.Picture = fmt.Sprintf("/api/picture?report=%s&code=%s&file=%d", report.ID, g.code, i)
		case utf8.Valid(content.Bytes()) && !bytes.ContainsRune(content.Bytes(), 0):
			view.Text = content.String()
		}
		g.files = append(g.files, view)
	}
	return g, nil
}
