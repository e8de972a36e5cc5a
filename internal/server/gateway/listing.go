package gateway

import (
	"bytes"
	"errors"
	"html/template"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// maxListed limits the entries in a directory listing.
const maxListed = 2000

// cidOf returns the CID of a file in a storage.FS.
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

// page escapes all values, because file names come from other machines.
var page = template.Must(template.New("folder").Parse(`<!DOCTYPE html>
<html lang="en">
<meta charset="utf-8">
<title>{{.Path}}</title>
<style>body{font-family:sans-serif;margin:2em}td{padding:.1em 1em .1em 0}td.n{text-align:right}code{color:#666}</style>
<h1>{{.Path}}</h1>
<p><code>{{.CID}}</code>
<table>
{{- if .Up}}
<tr><td><a href="../">../</a>
{{- end}}
{{- range .Rows}}
<tr><td>{{if .Link}}<a href="{{.Link}}">{{.Name}}{{if .Dir}}/{{end}}</a>{{else}}{{.Name}} (a symbolic link){{end -}}
<td class="n">{{if not .Dir}}{{.Size}}{{end}}<td><code>{{.CID}}</code>
{{- end}}
</table>
{{- if .More}}
<p>There are more entries than are shown here.
{{- end}}
</html>
`))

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
	var html bytes.Buffer
	if err := page.Execute(&html, l); err != nil {
		return err
	}
	header := w.Header()
	header.Set("Content-Type", "text/html; charset=utf-8")
	header.Set("Cache-Control", cacheListing)
	header.Set("Etag", `"DirIndex-1_`+c.String()+`"`)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(html.Bytes()))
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
