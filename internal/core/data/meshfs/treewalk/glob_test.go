package treewalk

import (
	"errors"
	"io/fs"
	"strings"
	"testing"
)

func TestGlob(t *testing.T) {
	for _, c := range []struct {
		pattern, want string
		links         int
	}{
		{"/a/x", "/a/x", 0},
		{"/a", "/a/b/z.log /a/x /a/y.log", 2},
		{"/a/*.log", "/a/y.log", 0},
		{"/*/*.log", "/a/y.log /link/z.log /twice/z.log", 0},
		{"/a/*/z.log", "/a/b/z.log", 0},
		{"/a/to-*", "/a/to-x", 0},
		{"/link", "/a/b/z.log", 1},
		{"/a/none*", "", 0},
		{"/o*", "", 1},
	} {
		files, links, err := Glob(t.Context(), sampleTree(), c.pattern)
		var got []string
		for _, f := range files {
			got = append(got, f.Path)
		}
		if err != nil || strings.Join(got, " ") != c.want || links != c.links {
			t.Errorf("%s selects %q with %d links, %v; want %q with %d", c.pattern, got, links, err, c.want, c.links)
		}
	}
	if _, _, err := Glob(t.Context(), sampleTree(), "/a/none"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("missing name: %v", err)
	}
}

func TestMatch(t *testing.T) {
	for pattern, want := range map[string]string{
		"/a/x":      "/a/x",
		"/a/*":      "/a/b /a/to-x /a/x /a/y.log",
		"/*/z.log":  "/a/b/z.log", // through links
		"/*/*.log":  "/a/b/z.log /a/y.log",
		"/a/*/none": "",
		"/a/[bx]":   "/a/b /a/x",
		"/a/[w-y]":  "/a/x",
		"/a/none*":  "",
	} {
		got, err := Match(t.Context(), sampleTree(), pattern)
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s selects %q, %v; want %q", pattern, got, err, want)
		}
	}
	names := sampleTree()
	names["/a/[x]"], names["/a/[z]"] = "", ""
	if got, err := Match(t.Context(), names, "/a/[x]"); err != nil || strings.Join(got, " ") != "/a/[x]" {
		t.Errorf("a literal name selects %q, %v", got, err)
	}
	if got, _, err := Glob(t.Context(), names, "/a/[x]"); err != nil || len(got) != 1 || got[0].Path != "/a/[x]" {
		t.Errorf("as an input, a literal name selects %v, %v", got, err)
	}
	names["/b1/"], names["/b1/x"], names["/b[1]/"], names["/b[1]/y"] = "", "", "", ""
	if got, err := Match(t.Context(), names, "/b[1]/*"); err != nil || strings.Join(got, " ") != "/b[1]/y" {
		t.Errorf("a folder with brackets in its name has %v, %v", got, err)
	}
	if _, err := Match(t.Context(), names, "/none/*"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("missing folder: %v", err)
	}
}
