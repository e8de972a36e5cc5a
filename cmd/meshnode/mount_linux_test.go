package main

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/feature/tree/mount"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs/treefstest"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// ready runs a command on an in-memory tree, calls use with its first line of output, and then
// stops it.
func ready(t *testing.T, run func(context.Context, *treefs.FS, *filesOptions, io.Writer) error, use func(line string)) error {
	t.Helper()
	files, err := treefs.New(treefstest.New(t), treefs.Options{})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	r, w := io.Pipe()
	done := make(chan error, 1)
	o := &filesOptions{files: treefs.Options{Root: "/"}}
	go func() { err := run(ctx, files, o, w); w.CloseWithError(err); done <- err }()
	line := make([]byte, 1000)
	n, err := r.Read(line)
	if err == nil {
		use(string(line[:n]))
	}
	stop()
	return errors.Join(<-done, files.Close())
}

func TestMountCommand(t *testing.T) {
	dir := t.TempDir()
	run := func(ctx context.Context, files *treefs.FS, o *filesOptions, out io.Writer) error {
		return runMount(&invocation{ctx: ctx, args: []string{dir}, out: out}, files, o)
	}
	err := ready(t, run, func(line string) {
		if !strings.HasPrefix(line, "/ is at "+dir) {
			t.Errorf("got %q", line)
		}
		if err := os.WriteFile(filepath.Join(dir, "x"), []byte("x"), 0o600); err != nil {
			t.Error(err)
		}
	})
	if errors.Is(err, mount.ErrNoFUSE) || errors.Is(err, mount.ErrNoHelper) || errors.Is(err, os.ErrPermission) {
		needs.NotRun(t, "nothing can be mounted here: %v", err)
	}
	if err != nil {
		t.Error(err)
	}
	if in, err := os.ReadDir(dir); err != nil || len(in) != 0 {
		t.Errorf("afterwards the folder has %v, %v", in, err)
	}
	if err := os.WriteFile(filepath.Join(dir, "in the way"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	var hint *cause.HintError
	if err := ready(t, run, func(string) {}); !errors.Is(err, mount.ErrMountpoint) || !errors.As(err, &hint) {
		t.Errorf("on a folder that is not empty: %v", err)
	}
}

func TestWebDAVCommand(t *testing.T) {
	run := func(ctx context.Context, files *treefs.FS, o *filesOptions, out io.Writer) error {
		return runWebDAV(&invocation{ctx: ctx, out: out}, files, "127.0.0.1:0", o)
	}
	err := ready(t, run, func(line string) {
		_, url, _ := strings.Cut(strings.TrimSuffix(line, " until Ctrl-C\n"), " at ")
		_, address, _ := strings.Cut(url, "@")
		for url, want := range map[string]int{
			url: http.StatusCreated, "http://" + address: http.StatusUnauthorized, "http://meshnode:wrong@" + address: http.StatusUnauthorized,
		} {
			r, _ := http.NewRequest(http.MethodPut, url+"x", strings.NewReader("x"))
			answer, err := http.DefaultClient.Do(r)
			if err != nil || answer.StatusCode != want {
				t.Fatalf("%s: %+v, %v", url, answer, err)
			}
			answer.Body.Close()
		}
		http.DefaultClient.CloseIdleConnections()
	})
	if err != nil {
		t.Error(err)
	}
}
