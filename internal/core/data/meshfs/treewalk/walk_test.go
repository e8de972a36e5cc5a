package treewalk

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
)

// fakeTree maps paths to link targets. A path that ends in a slash is a directory, and any other path
// without a target is a file.
type fakeTree map[string]string

func (t fakeTree) Stat(_ context.Context, name string) (api.FileInfo, error) {
	name = path.Clean(name)
	if _, dir := t[strings.TrimSuffix(name, "/")+"/"]; dir || name == "/" {
		return api.FileInfo{Path: name, Kind: api.KindFolder}, nil
	}
	target, found := t[name]
	switch {
	case !found:
		return api.FileInfo{}, &fs.PathError{Op: "stat", Path: name, Err: fs.ErrNotExist}
	case target != "":
		return api.FileInfo{Path: name, Kind: api.KindLink, Target: target}, nil
	}
	return api.FileInfo{Path: name, Kind: api.KindFile}, nil
}

func (t fakeTree) List(ctx context.Context, dir string) ([]api.FileInfo, error) {
	var out []api.FileInfo
	for name := range t {
		if name = strings.TrimSuffix(name, "/"); name != "" && path.Dir(name) == path.Clean(dir) {
			info, err := t.Stat(ctx, name)
			if err != nil {
				return nil, err
			}
			out = append(out, info)
		}
	}
	slices.SortFunc(out, func(a, b api.FileInfo) int { return strings.Compare(a.Path, b.Path) })
	return out, nil
}

func sampleTree() fakeTree {
	return fakeTree{
		"/a/": "", "/a/x": "", "/a/y.log": "", "/a/to-x": "x", "/a/b/": "", "/a/b/z.log": "", "/a/b/up": "../x",
		"/link": "a/b", "/twice": "link", "/out": "/etc/passwd", "/above": "../x", "/round": "round2", "/round2": "round", "/gone": "nothing",
	}
}

func TestListTreeMatchesWalk(t *testing.T) {
	for _, name := range []string{"/", "/a", "/a/x", "/link", "/absent"} {
		var want []api.FileInfo
		wantErr := Walk(t.Context(), sampleTree(), name, func(info api.FileInfo) error {
			want = append(want, info)
			return nil
		})
		got, err := ListAll(t.Context(), sampleTree(), name)
		if !slices.EqualFunc(got, want, func(a, b api.FileInfo) bool { return a.Path == b.Path }) || (err == nil) != (wantErr == nil) {
			t.Errorf("ListAll(%s) = %v, %v; want %v, %v", name, got, err, want, wantErr)
		}
	}
}

func TestResolve(t *testing.T) {
	for name, want := range map[string]string{
		"/a/x": "/a/x", "/a/to-x": "/a/x", "/a/b/up": "/a/x", "/link": "/a/b", "/twice": "/a/b", "/link/z.log": "/a/b/z.log", "/twice/up": "/a/x", "/": "/",
	} {
		if info, err := Resolve(t.Context(), sampleTree(), name); err != nil || info.Path != want {
			t.Errorf("%s leads to %q, %v; want %s", name, info.Path, err, want)
		}
	}
	for name, want := range map[string]error{
		"/out": api.ErrInput, "/above": api.ErrInput, "/round": api.ErrInput, "/gone": fs.ErrNotExist,
		"/a/none": fs.ErrNotExist, "/link/none": fs.ErrNotExist, "/a/x/none": fs.ErrNotExist,
	} {
		if info, err := Resolve(t.Context(), sampleTree(), name); !errors.Is(err, want) {
			t.Errorf("%s leads to %q, %v; want %v", name, info.Path, err, want)
		}
	}
}
