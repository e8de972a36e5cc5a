package webdav_test

import (
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs/treefstest"
)

const exclusiveLock = `<?xml version="1.0" encoding="utf-8" ?><D:lockinfo xmlns:D="DAV:">
<D:lockscope><D:exclusive/></D:lockscope><D:locktype><D:write/></D:locktype>
<D:owner><D:href>DESKTOP\ann</D:href></D:owner></D:lockinfo>`

// client sends a sequence of requests and stops the test at the first unexpected status.
type client struct {
	t    *testing.T
	tree *treefstest.Tree
	url  string
}

func newClient(t *testing.T) client {
	tree := treefstest.New(t)
	return client{t, tree, serve(t, tree, treefs.Options{})}
}

func (c client) do(want int, method, name, body string, header ...string) string {
	c.t.Helper()
	status, _, text := ask(c.t, method, c.url+name, body, header...)
	if status != want {
		c.t.Fatalf("%s %s %v: got %d %s, want %d", method, name, header, status, text, want)
	}
	return text
}

// lock returns the token in angle brackets.
func (c client) lock(want int, name string, header ...string) string {
	c.t.Helper()
	status, h, text := ask(c.t, "LOCK", c.url+name, exclusiveLock, header...)
	if status != want || h.Get("Lock-Token") == "" {
		c.t.Fatalf("LOCK %s: got %d %s, want %d and a token", name, status, text, want)
	}
	return h.Get("Lock-Token")
}

func TestWindowsExplorerUpload(t *testing.T) {
	c := newClient(t)
	properties := propertyUpdate(`<Z:Win32CreationTime>Mon, 01 Jun 2020 10:00:00 GMT</Z:Win32CreationTime>
<Z:Win32LastAccessTime>Tue, 02 Jun 2020 10:00:00 GMT</Z:Win32LastAccessTime>
<Z:Win32LastModifiedTime>Wed, 03 Jun 2020 10:00:00 GMT</Z:Win32LastModifiedTime>
<Z:Win32FileAttributes>00000020</Z:Win32FileAttributes>`)
	c.do(200, "OPTIONS", "/", "", "Translate", "f")
	c.do(207, "PROPFIND", "/", "", "Depth", "0")
	c.do(201, "MKCOL", "/New%20folder", "")
	c.do(201, "MOVE", "/New%20folder", "", "Destination", c.url+"/R&D", "Overwrite", "F")
	const name = "/R&D/a%20b.txt"
	c.do(404, "PROPFIND", name, "", "Depth", "0")
	c.do(201, "PUT", name, "")
	token := c.lock(200, name, "Timeout", "Second-3600")
	c.do(207, "PROPPATCH", name, properties, "If", "("+token+")")
	c.do(200, "HEAD", name, "")
	c.do(201, "PUT", name, "content", "If", "("+token+")")
	if text := c.do(207, "PROPPATCH", name, properties, "If", "("+token+")"); !strings.Contains(text, "200 OK") {
		t.Errorf("the properties were refused: %s", text)
	}
	c.do(204, "UNLOCK", name, "", "Lock-Token", token)
	wantFile(t, c.tree, "/R&D/a b.txt", "content", 0o644)
	listing := c.do(207, "PROPFIND", "/R&D", "", "Depth", "1")
	for _, want := range []string{"<D:href>/R&amp;D/a%20b.txt</D:href>", "Wed, 03 Jun 2020 10:00:00 GMT"} {
		if !strings.Contains(listing, want) {
			t.Errorf("the listing lacks %q: %s", want, listing)
		}
	}
}

func TestFinderUpload(t *testing.T) {
	c := newClient(t)
	const quota = `<D:propfind xmlns:D="DAV:"><D:prop><D:quota-available-bytes/><D:resourcetype/></D:prop></D:propfind>`
	if text := c.do(207, "PROPFIND", "/", quota, "Depth", "0"); !strings.Contains(text, "404 Not Found") || !strings.Contains(text, "collection") {
		t.Errorf("known and unknown properties: %s", text)
	}
	for _, name := range []string{"/photo.jpg", "/._photo.jpg"} {
		c.do(404, "PROPFIND", name, "", "Depth", "0")
		c.do(201, "PUT", name, "")
		c.do(204, "UNLOCK", name, "", "Lock-Token", c.lock(200, name, "Depth", "0", "Timeout", "Second-600"))
		token := c.lock(200, name, "Depth", "0", "Timeout", "Second-600")
		c.do(200, "LOCK", name, "", "If", "("+token+")", "Timeout", "Second-600")
		c.do(201, "PUT", name, "pixels", "If", "("+token+")", "X-Expected-Entity-Length", "6")
		wantFile(t, c.tree, name, "pixels", 0o644)
		c.do(204, "DELETE", name, "", "If", "("+token+")")
		c.do(201, "PUT", name, "the lock went with the file")
	}
}

func TestOfficeSave(t *testing.T) {
	for name, save := range map[string]func(c client, token string){
		"in place": func(c client, token string) {
			c.do(201, "PUT", "/doc", "draft", "If", "("+token+")")
			c.do(201, "PUT", "/doc", "new", "If", "("+token+")")
			wantFile(c.t, c.tree, "/doc", "new", 0o750)
			c.do(204, "UNLOCK", "/doc", "", "Lock-Token", token)
		},
		"temporary over the locked file": func(c client, token string) {
			for _, condition := range []string{"(" + token + ")", "<" + c.url + "/doc> (" + token + ")"} {
				c.do(201, "PUT", "/tmp", "new")
				c.do(423, "MOVE", "/tmp", "", "Destination", c.url+"/doc")
				c.do(204, "MOVE", "/tmp", "", "Destination", c.url+"/doc", "If", condition)
				c.do(423, "PUT", "/doc", "intruder")
			}
			c.do(204, "UNLOCK", "/doc", "", "Lock-Token", token)
		},
		"locked file to a backup": func(c client, token string) {
			temporary := c.lock(201, "/tmp")
			c.do(201, "PUT", "/tmp", "new", "If", "("+temporary+")")
			c.do(423, "MOVE", "/doc", "", "Destination", c.url+"/bak")
			c.do(201, "MOVE", "/doc", "", "Destination", c.url+"/bak", "If", "("+token+")")
			c.do(201, "MOVE", "/tmp", "", "Destination", c.url+"/doc", "If", "("+temporary+")")
			c.do(204, "DELETE", "/bak", "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClient(t)
			store(t, c.tree, "/doc", "old")
			save(c, c.lock(200, "/doc"))
			if got, conflicts := c.tree.Content("/doc"), c.tree.Conflicts(); got != "new" || len(conflicts) > 0 {
				t.Errorf("content %q, conflicts %q", got, conflicts)
			}
			c.lock(200, "/doc") // no lock is left over
		})
	}
}

func TestLockedSaveKeepsConcurrentEdit(t *testing.T) {
	c := newClient(t)
	store(t, c.tree, "/doc", "old")
	token := c.lock(200, "/doc")
	store(t, c.tree, "/doc", "theirs")
	c.do(201, "PUT", "/doc", "ours", "If", "("+token+")")
	if got := c.tree.Conflicts(); !slices.Equal(got, []string{"theirs"}) {
		t.Errorf("conflicts %q, want the other node's edit", got)
	}
}

func TestLockedMemberProtectsDirectory(t *testing.T) {
	c := newClient(t)
	c.do(201, "MKCOL", "/d", "")
	token := c.lock(201, "/d/x")
	c.do(423, "DELETE", "/d", "")
	c.do(423, "MOVE", "/d", "", "Destination", "/e")
	c.do(204, "DELETE", "/d", "", "If", "</d/x> ("+token+")")
	c.do(201, "MKCOL", "/d", "")
	c.do(201, "PUT", "/d/x", "")
}

func TestMalformedIfHeader(t *testing.T) {
	c := newClient(t)
	for _, header := range []string{"(", "()", "(<a>", "(Not)", "</x>", "x", "([])", strings.Repeat("(<a>)", 300)} {
		c.do(400, "PUT", "/x", "", "If", header)
	}
}

func TestParallelMkcol(t *testing.T) {
	c := newClient(t)
	statuses := make([]int, 16)
	var wg sync.WaitGroup
	for i := range statuses {
		wg.Go(func() { statuses[i], _, _ = ask(t, "MKCOL", c.url+"/d", "") })
	}
	wg.Wait()
	slices.Sort(statuses)
	if want := append([]int{201}, slices.Repeat([]int{405}, 15)...); !slices.Equal(statuses, want) {
		t.Errorf("statuses %v, want %v", statuses, want)
	}
}

func TestEveryMethodReportsAnOutage(t *testing.T) {
	c := newClient(t)
	store(t, c.tree, "/x", "precious")
	c.tree.FailLookups(func(string, string) error { return api.ErrUnreachable })
	for _, method := range []string{"GET", "HEAD", "OPTIONS", "PROPFIND", "PROPPATCH", "PUT", "MKCOL", "DELETE", "COPY", "MOVE"} {
		c.do(503, method, "/x", "", "Depth", "0", "Destination", "/y")
	}
	c.do(503, "LOCK", "/x", exclusiveLock)
	c.tree.FailLookups(nil)
	wantFile(t, c.tree, "/x", "precious", 0o750)
}
