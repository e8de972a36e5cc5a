package localset

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/protocol"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fakeNode keeps whole files by their CIDs.
type fakeNode struct {
	content   map[protocol.CID]string
	holdsAll  bool   // it claims content that it lacks
	meanwhile func() // is called once in each upload, when content begins to arrive

	set     map[string]string // the last one
	read    []string          // its entries that had content
	uploads int
}

func (n *fakeNode) Report(int64, int64) {}

func (n *fakeNode) Hold(content []protocol.CID) (map[protocol.CID]bool, func()) {
	held := map[protocol.CID]bool{}
	for _, c := range content {
		held[c] = n.holdsAll || n.content[c] != ""
	}
	return held, func() {}
}

func (n *fakeNode) Share(fill func(*fileset.TarWriter) error) (protocol.CID, error) {
	n.uploads++
	var archive bytes.Buffer
	meanwhile := n.meanwhile
	w := fileset.NewTarWriter(stream.Func(func(p []byte) (int, error) {
		if meanwhile != nil && len(p) == maxBuffered {
			meanwhile()
			meanwhile = nil
		}
		return archive.Write(p)
	}))
	if err := fill(w); err != nil {
		return "", err
	}
	_ = w.Close()

	n.set, n.read = map[string]string{}, nil
	set := fileset.Builder{Put: dag.Discard}
	err := fileset.ReadTar(&archive, func(e fileset.Entry, r io.Reader) error {
		if e.Content.Defined() {
			if n.set[e.Name] = n.content[e.Content]; n.set[e.Name] == "" {
				return api.ErrNotFound
			}
			return set.Link(e.File, e.Content)
		}
		data, _ := io.ReadAll(r)
		c, err := set.Add(context.Background(), e.File, bytes.NewReader(data))
		n.set[e.Name], n.content[c] = string(data), string(data)
		if len(data) > 0 {
			n.read = append(n.read, e.Name)
		}
		return err
	})
	if err != nil {
		return "", err
	}
	return set.Finish(context.Background())
}

func newSender(t *testing.T) (*Sender, *fakeNode) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", "")
	t.Chdir(t.TempDir())
	n := &fakeNode{content: map[protocol.CID]string{}}
	return &Sender{Index: filetree.OpenIndex("test"), Node: n}, n
}

// write gives a file the same time whenever it is written.
func write(t *testing.T, name, text string) {
	t.Helper()
	check(t, errors.Join(os.WriteFile(name, []byte(text), 0o600), os.Chtimes(name, time.Time{}, time.Unix(1, 0))))
}

// list returns files once they are settled.
func list(t *testing.T, names ...string) (files []File) {
	t.Helper()
	for _, name := range names {
		info, err := os.Stat(name)
		check(t, err)
		for !filetree.StampOf(info).SettledAt(time.Now()) {
			time.Sleep(filetree.Tick)
		}
		describe := func(info fs.FileInfo) shellcmd.File { return shellcmd.Describe(filepath.Base(name), info) }
		files = append(files, File{Describe: describe, Path: name, Info: info})
	}
	return files
}

var large = strings.Repeat("0123456789abcdef", maxBuffered/8)

func TestUnchangedFilesAreNotRead(t *testing.T) {
	s, n := newSender(t)
	if !filetree.TimesShowWrites(".") {
		needs.NotRun(t, "the temporary directory is in memory, where files are not remembered")
	}
	want := map[string]string{"empty": "", "small": "old", "even": large, "odd": large + "x"}
	for name, text := range want {
		write(t, name, text)
	}
	for _, step := range []struct {
		name   string
		change func()
		read   string
	}{
		{"the first run", func() {}, "even odd small"},
		{"no change", func() {}, ""},
		{"an edit that keeps size and time", func() { want["small"] = "new"; write(t, "small", "new") }, "small"},
		{"a collection", func() { clear(n.content) }, "even odd small"},
		{"a loss after the hold", func() { clear(n.content); n.holdsAll = true }, "even odd small"},
		{"a need for sums", func() { s.Sums = true }, "even odd small"},
		{"another need for sums", func() {}, ""},
	} {
		step.change()
		files := list(t, "empty", "even", "odd", "small")
		root, err := s.Send(files)
		check(t, err)
		if read := strings.Join(n.read, " "); read != step.read {
			t.Errorf("after %s, it reads %q, want %q", step.name, read, step.read)
		}
		for _, f := range files {
			if n.set[f.Path] != want[f.Path] || s.Sums && f.Sum != sha256.Sum256([]byte(want[f.Path])) {
				t.Errorf("after %s, %s has the wrong content or sum", step.name, f.Path)
			}
		}
		if predicted, _ := s.Predict(t.Context(), files); predicted != root {
			t.Errorf("after %s, it predicts %s for %s", step.name, predicted, root)
		}
		s.Index.Save()
		s.Index = filetree.OpenIndex("test")
	}
}

func TestFileThatChangesWhileItIsRead(t *testing.T) {
	appendLine := func(int) {
		f, err := os.OpenFile("f", os.O_WRONLY|os.O_APPEND, 0)
		check(t, err)
		_, err = f.WriteString("line\n")
		check(t, errors.Join(err, f.Close()))
	}
	rewrite := func(i int) { write(t, "f", strings.Repeat(string(rune('a'+i)), len(large))) }
	for name, c := range map[string]struct {
		change  func(upload int)
		times   int
		noLogs  bool
		want    string // "" for a refusal
		uploads int
	}{
		"rewritten once":   {change: rewrite, times: 1, want: strings.Repeat("b", len(large)), uploads: 2},
		"always rewritten": {change: rewrite, times: 99, uploads: maxReads},
		"truncated":        {change: func(int) { write(t, "f", "short") }, times: 1, want: "short", uploads: 2},
		"completed":        {change: appendLine, times: 1, want: large + "line\n", uploads: 2},
		"a log":            {change: appendLine, times: 99, want: large + "line\n", uploads: 2},
		"no log after all": {change: func(i int) {
			if i == 2 {
				rewrite(i)
			}
			appendLine(i)
		}, times: 99, uploads: maxReads},
		"a forbidden log": {change: appendLine, times: 99, noLogs: true, uploads: maxReads},
		"only its mode":   {change: func(int) { check(t, os.Chmod("f", 0o640)) }, times: 99, want: large, uploads: 1},
	} {
		s, n := newSender(t)
		s.NoLogs = c.noLogs
		write(t, "f", large)
		n.meanwhile = func() {
			if n.uploads <= c.times {
				c.change(n.uploads)
			}
		}

		_, err := s.Send(list(t, "f"))
		_, hasHint := errors.AsType[*cause.HintError](err)
		if n.set["f"] != c.want || hasHint != (c.want == "") || n.uploads != c.uploads {
			t.Errorf("%s: it sends %d bytes in %d uploads, and returns %v", name, len(n.set["f"]), n.uploads, err)
		}
	}
}

func TestFileThatChangedAfterItWasListedIsWhole(t *testing.T) {
	s, n := newSender(t)
	write(t, "f", "short")
	files := list(t, "f")
	write(t, "f", "much longer")
	_, err := s.Send(files)
	if err != nil || n.set["f"] != "much longer" || files[0].Info.Size() != int64(len("much longer")) {
		t.Errorf("got %q and %v", n.set, err)
	}
}

func TestWriterOfAnEmptyFileGetsTime(t *testing.T) {
	s, n := newSender(t)
	w, err := os.Create("f")
	check(t, err)
	defer w.Close()
	r, err := os.Open("f")
	check(t, err)
	defer r.Close()
	if writing, _ := filetree.OpenForWriting(r); !writing {
		needs.NotRun(t, "this system cannot tell whether a file is open for writing")
	}

	files := list(t, "f")
	_, err = s.Send(files)
	if err != nil || len(n.set) != 1 || s.waited < quietTime {
		t.Errorf("it sends %q after waiting for %v, and returns %v", n.set, s.waited, err)
	}
	if _, known := s.Predict(t.Context(), files); known {
		t.Error("it remembers a file that is open for writing")
	}
}

func TestGeneratedFileIsAlwaysRead(t *testing.T) {
	want, err := os.ReadFile("/proc/version")
	if err != nil {
		needs.NotRun(t, "this system has no /proc")
	}
	s, n := newSender(t)
	for range 2 {
		_, err := s.Send(list(t, "/proc/version"))
		if err != nil || n.set["version"] != string(want) || len(n.read) != 1 {
			t.Errorf("got %q and %v", n.set, err)
		}
	}
}
