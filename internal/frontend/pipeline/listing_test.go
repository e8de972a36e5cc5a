package pipeline

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/compat/parallel/bundle"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/protocol"
)

// sharingStore is a store that accepts file sets.
type sharingStore struct {
	Store
	bundle.Sharer                   // only for the methods that a first upload does not call
	files         map[string]string // the content of the last set, by names
}

func (s *sharingStore) NewFileSet(context.Context, api.Progress) bundle.Sharer { return s }
func (s *sharingStore) Report(int64, int64)                                    {}

func (s *sharingStore) Share(fill func(*fileset.TarWriter) error) (protocol.CID, error) {
	var archive bytes.Buffer
	w := fileset.NewTarWriter(&archive)
	if err := errors.Join(fill(w), w.Close()); err != nil {
		return "", err
	}
	s.files = map[string]string{}
	return jobNamed("set"), fileset.ReadTar(&archive, func(e fileset.Entry, r io.Reader) error {
		if e.IsRegular() {
			content, _ := io.ReadAll(r) // it is in memory
			_, name, _ := strings.Cut(e.Name, "/")
			s.files[name] = string(content)
		}
		return nil
	})
}

// upload takes options through the steps up to Upload, and calls meanwhile after Plan. It returns the files of a project.
func upload(t *testing.T, o Options, meanwhile func()) (map[string]string, error) {
	t.Helper()
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	steps := new(fakeMesh).steps()
	store := &sharingStore{Store: steps.Store}
	steps.Store = store
	checked, err := Check(o)
	if err != nil {
		t.Fatal(err)
	}
	d, err := steps.Resolve(t.Context(), checked)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	plan, err := steps.Plan(t.Context(), d)
	if err != nil {
		t.Fatal(err)
	}

	meanwhile()
	u, err := steps.Upload(t.Context(), plan)
	if err == nil {
		u.Close()
	}
	return store.files, err
}

func TestChangesAfterTheListing(t *testing.T) {
	write := func(name string) error { return os.WriteFile(name, []byte("#!new"), 0o600) }
	for name, c := range map[string]struct {
		change        func() error
		env           string
		sent, notSent string // a file with the new content
		refusal       string
	}{
		"an edit":               {change: func() error { return write("data") }, sent: "data"},
		"a replaced script":     {change: func() error { return errors.Join(write("new"), os.Rename("new", "job.sh")) }, sent: "job.sh"},
		"a replaced file":       {change: func() error { return errors.Join(write("new"), os.Rename("new", "data")) }, sent: "data"},
		"an unchecked file":     {change: func() error { return write(".env") }, notSent: ".env"},
		"a removal":             {change: func() error { return os.Remove("data") }, refusal: "data: no such file"},
		"a directory instead":   {change: func() error { return errors.Join(os.Remove("data"), os.Mkdir("data", 0o700)) }, refusal: "no longer"},
		"a file from the build": {change: func() error { return errors.Join(write("version.py"), os.Remove("data")) }, env: ".", sent: "version.py"},
		"a secret from it":      {change: func() error { return write(".env") }, env: ".", notSent: ".env"},
	} {
		t.Run(name, func(t *testing.T) {
			writeScript(t, "")
			t.Setenv("VIRTUAL_ENV", "")
			t.Setenv("CONDA_PREFIX", "")
			files, err := upload(t, Options{Words: []string{"job.sh"}, Project: true, PythonEnv: c.env}, func() {
				if err := c.change(); err != nil {
					t.Fatal(err)
				}
			})
			if (err != nil) != (c.refusal != "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
				t.Fatalf("got %v, want %q; sent %q", err, c.refusal, files)
			}
			if c.sent != "" && files[c.sent] != "#!new" || files[c.notSent] != "" {
				t.Errorf("sent %q", files)
			}
		})
	}
}
