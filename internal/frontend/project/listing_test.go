package project

import (
	"errors"
	"os"
	"testing"
	"time"
)

func TestListingIsCurrentUntilAChange(t *testing.T) {
	for name, change := range map[string]func() error{
		"none":          nil,
		"an edit":       func() error { return os.WriteFile("a/b/file", []byte("longer"), 0o644) },
		"a mode":        func() error { return os.Chmod("a/b/file", 0o600) },
		"a removal":     func() error { return os.Remove("a/b/file") },
		"a link's file": func() error { return os.WriteFile("../missing", nil, 0o644) },
	} {
		t.Chdir(t.TempDir())
		writeFiles(t, 0o644, map[string]string{"project/a/b/file": "1"})
		t.Chdir("project")
		l := new(Listing)
		err := os.Symlink("../../missing", "a/link")
		if err == nil {
			_, err = l.Select(Physical("."), false, nil)
		}
		if change != nil {
			err = errors.Join(err, change())
		}
		if err != nil {
			t.Fatal(err)
		}

		l.began = time.Now().Add(time.Minute) // so that the stamps have settled
		if isCurrent := l.Current() == l; isCurrent != (change == nil) {
			t.Errorf("%s: the listing is current: %t", name, isCurrent)
		}
		l.began = time.Now().Add(-time.Minute)
		if l.Current() == l {
			t.Errorf("%s: the listing trusts stamps that had not settled", name)
		}
	}
}

func TestEntriesFollowThePhysicalPath(t *testing.T) {
	t.Chdir(t.TempDir())
	writeFiles(t, 0o644, map[string]string{"a/b/deep": "", "a/c/inner": "", "c/outer": "", "c/second": ""})
	if err := os.Symlink("a/b", "link"); err != nil {
		t.Fatal(err)
	}
	l := new(Listing)
	if first, err := l.First("c", 1); len(first) != 1 {
		t.Errorf("got %v, %v", first, err)
	}
	for _, c := range []struct{ dir, last string }{{"c", "second"}, {"link", "deep"}, {"link/../c", "inner"}, {".", "link"}, {"absent", ""}} {
		last := ""
		entries, err := l.Entries(c.dir)
		if len(entries) > 0 {
			last = entries[len(entries)-1].Name
		}
		if last != c.last || (err != nil) != (c.last == "") {
			t.Errorf("%s ends with %q, %v; want %q", c.dir, last, err, c.last)
		}
	}
}
