package gateway

import (
	"errors"
	"fmt"
	"html"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// maxListed limits the entries in a directory listing.
const maxListed = 2000

// cidOf returns the CID of a file in a unixfs.FS.
func cidOf(info fs.FileInfo) protocol.CID { return info.Sys().(protocol.CID) }

// row is one entry of a directory listing.
type row struct {
	Name string
	Link string // empty for a symbolic link
	Size int64
	Dir  bool
	CID  string
}

type listing struct {
	Path string
	CID  string
	Up   bool
	Rows []row
	More bool
}

const listingHead = `<!DOCTYPE html>
<html lang="en">
<meta charset="utf-8">
<title>%[1]s</title>
<style>body{font-family:sans-serif;margin:2em}td{padding:.1em 1em .1em 0}td.n{text-align:right}code{color:#666}</style>
<h1>%[1]s</h1>
<p><code>%[2]s</code>
<table>
`

// render returns the page. Every string passes through escape, because file names come from other machines.
// A template would keep the linker from dropping the program's unused methods.
func (l listing) render() string {
	var page strings.Builder
	fmt.Fprintf(&page, listingHead, escape(l.Path), escape(l.CID))
	if l.Up {
		fmt.Fprintln(&page, `<tr><td><a href="../">../</a>`)
	}
	for _, r := range l.Rows {
		fmt.Fprintln(&page, r.render())
	}
	fmt.Fprintln(&page, "</table>")
	if l.More {
		fmt.Fprintln(&page, "<p>There are more entries than are shown here.")
	}
	fmt.Fprintln(&page, "</html>")
	return page.String()
}

func (r row) render() string {
	name := escape(r.Name)
	size := strconv.FormatInt(r.Size, 10)
	if r.Dir {
		name += "/"
		size = ""
	}
	if r.Link == "" {
		name += " (a symbolic link)"
	} else {
		name = fmt.Sprintf(`<a href="%s">%s</a>`, escape(r.Link), name)
	}
	return fmt.Sprintf(`<tr><td>%s<td class="n">%s<td><code>%s</code>`, name, size, escape(r.CID))
}

// escape makes a string safe as the text of an element, or as a quoted attribute. HTML cannot express NUL.
func escape(s string) string {
	return html.EscapeString(strings.ReplaceAll(s, "\x00", "\uFFFD"))
}

// serveListing writes an HTML directory listing.
func serveListing(w http.ResponseWriter, r *http.Request, q *query, c protocol.CID, directory fs.ReadDirFile) error {
	entries, err := directory.ReadDir(maxListed)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	l := listing{Path: r.URL.Path, CID: c.String(), Up: q.name != "."}
	for _, e := range entries {
		info, err := e.Info()
		if err != nil {
			return err
		}
		l.Rows = append(l.Rows, rowOf(info))
	}
	if len(entries) == maxListed {
		_, err := directory.ReadDir(1)
		l.More = !errors.Is(err, io.EOF)
	}
	header := w.Header()
	header.Set("Content-Type", "text/html; charset=utf-8")
	header.Set("Cache-Control", cacheListing)
	header.Set("Etag", `"DirIndex-1_`+c.String()+`"`)
	http.ServeContent(w, r, "", time.Time{}, strings.NewReader(l.render()))
	return nil
}

func rowOf(info fs.FileInfo) row {
	out := row{Name: info.Name(), Size: info.Size(), Dir: info.IsDir(), CID: cidOf(info).String()}
	if info.Mode()&fs.ModeSymlink != 0 {
		return out
	}
	out.Link = "./" + url.PathEscape(info.Name()) // the dot prevents a name with a colon from being read as a URL scheme
	if out.Dir {
		out.Link += "/"
	}
	return out
}
