package localapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/localfile"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

// readingNode returns a client of a node that finds other files at the paths that end in "hidden".
func readingNode(t *testing.T) *Client {
	t.Helper()
	dir, mux := t.TempDir(), http.NewServeMux()
	mux.Handle("/", fake(t).Handler())
	files := http.NewServeMux()
	HandleLocalFiles(files, dir)
	mux.Handle("/v1/local/copies", files)
	route.Identify.Handle(mux, func(_ context.Context, q route.Paths) (found []string, _ error) {
		for _, path := range q.Paths {
			found = append(found, localfile.Identity(strings.Replace(string(path), "hidden", "plain", 1)))
		}
		return found, nil
	})
	s, err := Listen(dir, mux, nil)
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = s.Run(context.Background()) }()
	t.Cleanup(func() { _ = s.Close() })
	return dial(t, dir)
}

func TestNodeReadsWhatTheClientMeans(t *testing.T) {
	t.Chdir(t.TempDir())
	err := errors.Join(os.MkdirAll("far/inner", 0o700), os.Symlink("far/inner", "link"))
	for _, name := range []string{"plain", "hidden", "far/plain", "far/inner/hidden"} {
		err = errors.Join(err, os.WriteFile(name, []byte(name), 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	type read struct {
		name, below, want string
		copied            bool
	}
	c := readingNode(t)
	pipe, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer pipe.Close()
	fmt.Fprint(w, "piped")
	w.Close()
	file, _ := os.Open("plain")
	defer file.Close()
	reads := []read{
		{"plain", "", "plain", false},
		{"link/../plain", "", "far/plain", false},
		{"hidden", "", "hidden", true},
		{"far", "/inner/hidden", "far/inner/hidden", true},
		{fmt.Sprint("/dev/fd/", file.Fd()), "", "plain", true},
		{fmt.Sprint("/dev/fd/", pipe.Fd()), "", "piped", true},
	}
	if runtime.GOOS == "linux" {
		reads = append(reads, read{"/proc/self/cwd/plain", "", "plain", false}, read{"/proc/sys/kernel/ostype", "", "Linux\n", true})
	}
	for _, r := range reads {
		path, again := r.name, r.name
		err := c.withFiles(t.Context(), []*string{&path, &again}, func() error {
			data, err := os.ReadFile(path + r.below)
			if copied := localfile.Original(path) != path; string(data) != r.want || copied != r.copied || again != path {
				t.Errorf("%s: the node reads %q at %s and %s", r.name, data, path, again)
			}
			return errors.Join(err, route.Absolute(path))
		})
		if err != nil {
			t.Errorf("%s: %v", r.name, err)
		}
	}
}

func TestNodeWritesOnlyWhereTheClientLooks(t *testing.T) {
	c, dir := readingNode(t), t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "hidden"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]error{"new": nil, "hidden": api.ErrInput, "hidden/new": api.ErrInput} {
		if _, err := c.destination(t.Context(), filepath.Join(dir, name)); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", name, err, want)
		}
	}
}

func TestNodeRefusesItsOwnDescriptors(t *testing.T) {
	for _, path := range []string{"/dev/stdin", "/dev/fd/3", "/proc/self/fd/3", "//proc/./self/environ"} {
		if err := route.Absolute(path); !errors.Is(err, api.ErrInput) {
			t.Errorf("%s: got %v", path, err)
		}
	}
}
