package localfile

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
}

// linked returns a directory in which link/.. is far, and both have a file f.
func linked(t *testing.T) string {
	t.Helper()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	must(t, err, os.MkdirAll(dir+"/far/inner", 0o700), os.Symlink("far/inner", dir+"/link"),
		os.WriteFile(dir+"/f", []byte("near"), 0o600), os.WriteFile(dir+"/far/f", []byte("far"), 0o640))
	return dir
}

func TestAbsNamesTheSameFile(t *testing.T) {
	dir := linked(t)
	for _, c := range []struct{ from, name, want string }{
		{"", "f", "/f"},
		{"", "far/../f", "/f"},
		{"", "link/../f", "/far/f"},
		{"", "link/..", "/far"},
		{"", "link/../../link/./new", "/link/new"},
		{"", dir + "/link/../f", "/far/f"},
		{"/link", "../f", "/far/f"},
		{"/link", "new", "/link/new"},
	} {
		t.Chdir(dir + c.from)
		if got, err := Abs(c.name); err != nil || got != dir+c.want {
			t.Errorf("%s from %s: got %s, %v; want %s", c.name, dir+c.from, got, err, dir+c.want)
		}
	}
}

func TestPublicNeverNamesADescriptor(t *testing.T) {
	dir := linked(t)
	f, err := os.Open(dir + "/f")
	must(t, err)
	defer f.Close()
	descriptor := fmt.Sprint("/dev/fd/", f.Fd())
	must(t, os.Symlink(descriptor, dir+"/alias"))
	for _, path := range []string{descriptor, dir + "/alias"} {
		if got, exists := Public(path); exists && got != dir+"/f" {
			t.Errorf("%s became %s", path, got)
		}
	}
	// Linux gives the descriptor of a removed file this name.
	must(t, os.Remove(dir+"/f"), os.WriteFile(dir+"/f (deleted)", nil, 0o600))
	if got, exists := Public(descriptor); exists {
		t.Errorf("a removed file became %s", got)
	}
	if got, _ := Public(dir + "/link"); got != dir+"/link" {
		t.Errorf("an ordinary link became %s", got)
	}
}

func TestCopiesKeepContentAndAttributes(t *testing.T) {
	dir, then := linked(t), time.Unix(1e9, 5000)
	must(t, os.Chtimes(dir+"/far/f", then, then), os.Chmod(dir+"/far/inner", 0o500))
	sources := []Source{{Path: dir}, {Path: dir + "/link"}, {Path: dir + "/link", KeepLink: true}}
	var archive bytes.Buffer
	must(t, Pack(&archive, sources))
	copies, err := Unpack(&archive, t.TempDir())
	must(t, err)
	for path, want := range map[string]fs.FileMode{
		CopyOf(copies, 0, sources[0]) + "/far/f": 0o640,
		CopyOf(copies, 1, sources[1]):            fs.ModeDir | 0o500,
	} {
		if info, err := os.Lstat(path); err != nil || info.Mode() != want || info.Mode().IsRegular() && !info.ModTime().Equal(then) {
			t.Errorf("%s: got %v, %v; want mode %v", path, info, err, want)
		}
	}
	if data, err := os.ReadFile(CopyOf(copies, 0, sources[0]) + "/link/../f"); string(data) != "far" {
		t.Errorf("the copy has %q, %v", data, err)
	}
	link := CopyOf(copies, 2, sources[2])
	if target, err := os.Readlink(link); target != "far/inner" || Original(link) != dir+"/link" {
		t.Errorf("the copy of %s leads to %q, %v", Original(link), target, err)
	}
	Remove(copies)
	if _, err := os.Stat(copies); err == nil {
		t.Error("the copies were not removed")
	}
}

func TestUnpackStaysInItsDirectory(t *testing.T) {
	parent := t.TempDir()
	for name, headers := range map[string][]tar.Header{
		"a parent": {{Name: "../out"}},
		"a link":   {{Name: "up", Typeflag: tar.TypeSymlink, Linkname: parent}, {Name: "up/out"}},
		"a pipe":   {{Name: "pipe", Typeflag: tar.TypeFifo}},
	} {
		var archive bytes.Buffer
		w := tar.NewWriter(&archive)
		for _, h := range headers {
			must(t, w.WriteHeader(&h))
		}
		must(t, w.Close())
		_, err := Unpack(&archive, parent)
		if left, _ := os.ReadDir(parent); err == nil || len(left) > 0 {
			t.Errorf("%s: got %v, and %v remains", name, err, left)
		}
	}
}
