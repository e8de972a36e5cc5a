package webdav

import (
	"encoding/xml"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs/treefstest"
)

// formatIf writes lists as an If header.
func formatIf(lists []ifList) string {
	var out strings.Builder
	for _, l := range lists {
		if l.resource != "" {
			fmt.Fprintf(&out, "<%s> ", (&url.URL{Path: l.resource}).EscapedPath())
		}
		out.WriteString("(")
		for _, c := range l.conditions {
			if c.not {
				out.WriteString("Not ")
			}
			if c.token != "" {
				fmt.Fprintf(&out, "<%s> ", c.token)
			} else {
				fmt.Fprintf(&out, "[%s] ", c.etag)
			}
		}
		out.WriteString(") ")
	}
	return out.String()
}

func isCleanPath(name string) bool { return path.IsAbs(name) && path.Clean(name) == name }

// FuzzHeaders gives one value to the parser of each header.
func FuzzHeaders(f *testing.F) {
	for _, value := range []string{
		`(<urn:a> ["x"]) (Not <DAV:no-lock>)`, `<http://localhost/a%20b/../c> (not["x"])(<t>) </d> (<u>)`, "()", "(<a>", "</a>",
		strings.Repeat("(<t>)", maxIfLists+1), "Second-60, Infinite", "Second-4294967295", "Second--1",
		"http://localhost/a/%2e%2e/../b/", "//other/a", "../a", `W/"x", *`,
	} {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		if lists, err := parseIf(value); err == nil {
			again, err := parseIf(formatIf(lists))
			if err != nil || !reflect.DeepEqual(again, lists) || len(lists) > maxIfLists {
				t.Errorf("If: %+v became %+v, %v", lists, again, err)
			}
			if len(lists) == 0 && strings.TrimSpace(value) != "" {
				t.Error("If: the header was ignored, which makes the request unconditional")
			}
		}
		header := http.Header{"Timeout": {value}, "Destination": {value}, "If-Match": {value}}
		if timeout := lockTimeout(header); timeout < 0 || timeout > maxLockTimeout {
			t.Errorf("Timeout: got %v", timeout)
		}
		if to, err := destination(&http.Request{Host: "localhost", Header: header}); err == nil && !isCleanPath(to) {
			t.Errorf("Destination: got %q", to)
		}
		if value != "" && preconditionsHold(header, api.FileInfo{}) {
			t.Error("If-Match: a missing resource matches")
		}
	})
}

// servedDir returns a tree, and a file system for its directory /served.
func servedDir(f *testing.F) (*treefstest.Tree, *treefs.FS) {
	tree := treefstest.New(f)
	if err := tree.Mkdir(f.Context(), "/served", 0o755, false); err != nil {
		f.Fatal(err)
	}
	files, err := treefs.New(tree, treefs.Options{Root: "/served"})
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { _ = files.Close() })
	return tree, files
}

// call sends a request to a new handler, which has no locks.
func call(files *treefs.FS, method, name, body string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, "http://localhost/", strings.NewReader(body))
	r.URL.Path = name
	r.Header.Set("Depth", "0")
	w := httptest.NewRecorder()
	New(files, nil).ServeHTTP(w, r)
	return w
}

// FuzzBody checks that a body is either refused as invalid or answered with well-formed XML.
func FuzzBody(f *testing.F) {
	for _, body := range []string{
		"",
		`<propfind xmlns="DAV:"><propname/></propfind>`,
		`<D:propfind xmlns:D="DAV:"><D:prop><D:getetag/><x:a xmlns:x="&quot;&lt;"/><b xmlns=""/></D:prop></D:propfind>`,
		`<propfind xmlns="DAV:"><prop><x:a xmlns:x=""/></prop></propfind><`,
		`<propfind xmlns="DAV:"><prop><x:1 xmlns:x="x"/></prop></propfind>`,
		`<propfind xmlns="DAV:"><prop><:/></prop></propfind>`,
		`<propertyupdate xmlns="DAV:"><set><prop><lastmodified>1700000000</lastmodified></prop></set></propertyupdate>`,
		`<propertyupdate xmlns="DAV:"><remove><prop><a xmlns="urn:x"/></prop></remove></propertyupdate>`,
		`<lockinfo xmlns="DAV:"><lockscope><shared/></lockscope><locktype><write/></locktype><owner><href>&lt;me</href></owner></lockinfo>`,
	} {
		f.Add(body)
	}
	_, files := servedDir(f)
	if w := call(files, "PUT", "/file", "content"); w.Code != http.StatusCreated {
		f.Fatal(w.Code, w.Body)
	}
	f.Fuzz(func(t *testing.T, body string) {
		for _, method := range []string{"PROPFIND", "PROPPATCH", "LOCK"} {
			switch w := call(files, method, "/file", body); w.Code {
			case http.StatusBadRequest:
			case http.StatusOK, http.StatusMultiStatus:
				if err := checkXML(w.Body.Bytes()); err != nil {
					t.Errorf("%s: the response %s is malformed: %v", method, w.Body, err)
				}
			default:
				t.Errorf("%s: got %d %s", method, w.Code, w.Body)
			}
		}
	})
}

// FuzzPath checks that a file stays inside the served directory, and that its href leads back to it.
func FuzzPath(f *testing.F) {
	for _, name := range []string{"/a b&<c>%2f?#", "/../out", "a/../../out", "//a/.", "/", "/a/b", "/\x00", "/\xff", "/mesh:/x", "/\x01\n"} {
		f.Add(name)
	}
	tree, files := servedDir(f)
	f.Fuzz(func(t *testing.T, name string) {
		if w := call(files, "PUT", name, "content"); w.Code/100 == 4 {
			return
		} else if w.Code != http.StatusCreated {
			t.Fatalf("PUT: got %d %s", w.Code, w.Body)
		}
		var listing struct {
			Href string `xml:"response>href"`
		}
		if err := xml.Unmarshal(call(files, "PROPFIND", name, "").Body.Bytes(), &listing); err != nil {
			t.Fatal(err)
		}
		u, err := url.Parse(listing.Href)
		if err != nil || !isCleanPath(u.Path) || tree.Content("/served"+u.Path) != "content" {
			t.Errorf("the href %q does not lead to the file: %v", listing.Href, err)
		}
		if w := call(files, "DELETE", name, ""); w.Code != http.StatusNoContent {
			t.Errorf("DELETE: got %d %s", w.Code, w.Body)
		}
		top, err := tree.List(t.Context(), "/")
		if err != nil || slices.ContainsFunc(top, func(info api.FileInfo) bool { return info.Path != "/served" }) {
			t.Errorf("the tree has %v, %v", top, err)
		}
	})
}
