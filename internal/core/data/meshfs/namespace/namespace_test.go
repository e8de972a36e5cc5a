package namespace

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

const key = "/d/a.txt"

// writer issues the dots of one process. Its clock stands still, which must not matter.
type writer struct {
	t      *testing.T
	author Author
}

func newWriter(t *testing.T, name string) *writer {
	return &writer{t, Author{
		ID: peer.ID("\x00\x08" + fmt.Sprintf("%8s", name)), Now: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), Fresh: uint64(name[0]) << 32,
	}}
}

var texts = map[protocol.CID]string{}

func cid(text string) protocol.CID {
	c := protocol.NewCID(protocol.CodecRaw, []byte(text))
	texts[c] = text
	return c
}

func (w *writer) try(s protocol.FileState, info api.FileInfo) (protocol.FileState, error) {
	w.author.Fresh++
	info.Path = key
	next, err := Write{Info: info, Pin: w.author.Fresh}.Apply(s, w.author)
	if err == nil {
		w.author.Last = next.Versions[0].Dot
	}
	return next, err
}

func file(text string, base *api.Base) api.FileInfo {
	return api.FileInfo{Kind: api.KindFile, CID: cid(text), Base: base}
}

func (w *writer) put(s protocol.FileState, text string, base *api.Base) protocol.FileState {
	w.t.Helper()
	next, err := w.try(s, file(text, base))
	if err != nil {
		w.t.Fatal(err)
	}
	return next
}

func current(s protocol.FileState) Entry {
	e, _ := View(key, s)
	return *e
}

// show describes a state as "current+conflict+conflict".
func show(s protocol.FileState) string {
	e, conflicts := View(key, s)
	parts := []string{"-"}
	if e != nil {
		parts[0] = texts[e.Info.CID]
		if e.Info.Kind == api.KindFolder {
			parts[0] = "folder"
		}
	}
	for _, c := range conflicts {
		parts = append(parts, texts[c.Info.CID])
	}
	return strings.Join(parts, "+")
}

func TestMerges(t *testing.T) {
	a, b := newWriter(t, "a"), newWriter(t, "b")
	old := a.put(protocol.FileState{}, "old", nil)
	backup := *a
	backup.author.Last, backup.author.Fresh = protocol.Dot{}, 1 // a restart forgets the chain
	edited, other := a.put(old, "edited", nil), b.put(old, "other", nil)
	both, removed := edited.Join(other), Remove(old, current(old))
	_, conflicts := View(key, both)
	mode := fs.FileMode(0o600)
	chmod := SetAttributes(old, current(old), &mode, nil, b.author.Now.Add(time.Hour))
	base := &api.Base{CID: cid("old")}
	dir := Revive(key, removed, b.author)

	for name, c := range map[string]struct {
		got  protocol.FileState
		want string
	}{
		"an overwrite replaces":                   {old.Join(edited), "edited"},
		"concurrent edits are both kept":          {both, "other+edited"},
		"equal content is no conflict":            {edited.Join(newWriter(t, "c").put(old, "edited", nil)), "edited"},
		"a restored node conflicts with itself":   {edited.Join(backup.put(old, "restored", nil)), "edited+restored"},
		"so does a node that misses its own edit": {edited.Join(a.put(old, "again", nil)), "again+edited"},
		"an edit survives a removal":              {edited.Join(removed), "edited"},
		"chmod loses to a removal":                {chmod.Join(removed), "-"},
		"chmod loses to an edit":                  {chmod.Join(edited), "edited"},
		"a stale save keeps what it missed":       {b.put(edited, "stale", base), "stale+edited"},
		"a save replaces its demoted base":        {newWriter(t, "d").put(both, "more", &api.Base{CID: cid("edited")}), "more+other"},
		"a create keeps what it missed":           {newWriter(t, "e").put(old, "new", &api.Base{}), "new+old"},
		"an overwrite keeps conflict files":       {newWriter(t, "f").put(both, "new", nil), "new+edited"},
		"a removal keeps conflict files":          {Remove(both, current(both)).Join(edited), "-+edited"},
		"a removed conflict file stays removed":   {Remove(both, conflicts[0]).Join(edited), "other"},
		"a folder takes the name from a file":     {dir.Join(edited), "folder+edited"},
		"a revived folder demotes a file":         {Revive(key, edited, b.author), "folder+edited"},
	} {
		if got := show(c.got); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestConditions(t *testing.T) {
	w := newWriter(t, "a")
	var none protocol.FileState
	old := w.put(none, "old", nil)
	strict := func(text string) *api.Base { return &api.Base{CID: cid(text), Strict: true} }
	fresh := func(text string) api.FileInfo { return api.FileInfo{Kind: api.KindFile, CID: cid(text), New: true} }
	for name, c := range map[string]struct {
		state protocol.FileState
		info  api.FileInfo
		want  error
	}{
		"matching base":             {old, file("new", strict("old")), nil},
		"other base":                {old, file("new", strict("older")), api.ErrChanged},
		"removed base":              {none, file("new", strict("old")), api.ErrChanged},
		"exclusive create":          {none, file("new", &api.Base{Strict: true}), nil},
		"exclusive, equal content":  {old, file("old", &api.Base{Strict: true}), api.ErrChanged},
		"new over another file":     {old, fresh("new"), fs.ErrExist},
		"new over the same content": {old, fresh("old"), nil},
		"file over a folder":        {Revive(key, none, w.author), file("new", nil), api.ErrIsFolder},
	} {
		if _, err := w.try(c.state, c.info); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

// TestConflictNamesAreStable makes several conflicts by one writer within a second. Removing one
// must not rename the others.
func TestConflictNamesAreStable(t *testing.T) {
	w := newWriter(t, "a")
	var s protocol.FileState
	for i := range 5 {
		s = w.put(s, fmt.Sprint(i), &api.Base{})
	}
	names := map[string]protocol.CID{}
	all := Dir(map[string]protocol.FileState{key: s})
	for _, e := range all {
		names[e.Info.Path] = e.Info.CID
	}
	rest := Dir(map[string]protocol.FileState{key: Remove(s, all[0])})
	if len(names) != 5 || len(rest) != 4 {
		t.Fatalf("%d names before and %d after", len(names), len(rest))
	}
	for _, e := range rest {
		if names[e.Info.Path] != e.Info.CID {
			t.Errorf("%s has other content now", e.Info.Path)
		}
	}
	real := w.put(protocol.FileState{}, "real", nil)
	if got := Dir(map[string]protocol.FileState{key: s, all[0].Info.Path: real}); len(got) != 6 || got[0].Info.Path == got[1].Info.Path {
		t.Errorf("a file with the name of a conflict file hides it: %+v", got)
	}
}

func TestConflictPath(t *testing.T) {
	a := newWriter(t, "a").author
	mark := ".conflict-20260102T030405-" + a.ID.String()[len(a.ID.String())-8:]
	for name, want := range map[string]string{
		"/a/b.txt":    "/a/b" + mark + ".txt",
		"/a/b.tar.gz": "/a/b.tar" + mark + ".gz",
		"/a/.profile": "/a/.profile" + mark,
		"/x" + mark:   "/x" + mark + mark,
		"/x":          "/x" + mark,
	} {
		got := ConflictPath(name, a.Now, a.ID)
		if original, ok := ConflictOf(got); got != want || !ok || original != name {
			t.Errorf("%s becomes %s and then %s, want %s", name, got, original, want)
		}
	}
	for _, name := range []string{
		"/" + strings.Repeat("ä", 126) + ".gz", "/a." + strings.Repeat("x", 250), strings.Repeat("/dddddddd", 108) + "/" + strings.Repeat("n", 50),
	} {
		got := ConflictPath(name, a.Now, a.ID)
		_, recognized := ConflictOf(got)
		if clean, err := Clean(got); err != nil || clean != got || path.Dir(got) != path.Dir(name) || !recognized {
			t.Errorf("a long name becomes %q, %v", got, err)
		}
	}
}
