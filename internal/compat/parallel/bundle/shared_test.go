package bundle

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/protocol"
)

// lister is a Sharer that lists the set.
type lister struct{ names []string }

func (l *lister) Share(fill func(*fileset.TarWriter) error) (protocol.CID, error) {
	var archive bytes.Buffer
	w := fileset.NewTarWriter(&archive)
	if err := errors.Join(fill(w), w.Close()); err != nil {
		return "", err
	}
	return protocol.NewCID(protocol.CodecRaw, nil), fileset.ReadTar(&archive, func(e fileset.Entry, _ io.Reader) error {
		l.names = append(l.names, strings.TrimSuffix(e.Name+">"+e.Link, ">"))
		return nil
	})
}

func (l *lister) Hold([]protocol.CID) (map[protocol.CID]bool, func()) { return nil, func() {} }

func (l *lister) Report(int64, int64) {}

func (l *lister) Glob(string) ([]api.FileInfo, int, error) {
	return []api.FileInfo{{Path: "/lab/ref/a", Size: 1, CID: protocol.NewCID(protocol.CodecRaw, []byte("a"))}}, 0, nil
}

func TestSharedFiles(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	top := enterProject(t, "data/x", "data/y.csv", "data/.env", "project/model/blobs/1", "project/.meshnode-backup/old")
	if err := errors.Join(os.Symlink("blobs/1", "model/weights"), os.Symlink("blobs", "model/current"), os.Symlink("../f", "model/f")); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ base, arg, want string }{ // want is the set, its directory, and the command's own files
		{"f", "f", "[f] . []"},
		{"f", "../data/x", "[f] project [data/x]"},
		{"../data/*.csv", "f", "[data/y.csv] . [project/f]"},
		{"../data/**", "f", "[data/x data/y.csv] . [project/f]"},
		{top + "/./data/x", "f", "[data/x] . [f]"},
		{"model", "model/current/1", "[model model/blobs model/blobs/1 model/current>blobs model/f model/weights>blobs/1] . []"},
		{"mesh:/lab/ref", "f", "[ref/a] . [f]"},
		{"mesh:/./lab/ref", "f", "[lab/ref/a] . [f]"},
		{"mesh:/lab/ref/*", "f", "[a] . [f]"},
	} {
		set := &lister{}
		e, _, err := pack(t, Rules{Base: []string{c.base}, Sharer: set}, "", "", []string{c.arg})
		if err != nil {
			t.Errorf("%+v: %v", c, err)
			continue
		}
		var own []string
		for _, f := range e.Files {
			own = append(own, f.Name)
		}
		if got := fmt.Sprintf("%s %s %s", set.names, e.SetDir(), own); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

// TestIdentityIsThatOfTheRelease compares with what release cabddc15 wrote to a job log.
func TestIdentityIsThatOfTheRelease(t *testing.T) {
	t.Chdir(t.TempDir())
	err := os.Mkdir("dir", 0o755)
	for _, name := range []string{"flat", "arg", "dir/inner"} {
		err = errors.Join(err, os.WriteFile(name, []byte(name), 0o644))
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, sharer := range []Sharer{nil, &lister{}} {
		_, p, err := pack(t, Rules{Base: []string{"flat", "dir"}, Sharer: sharer, Identify: true}, "true arg", "out", []string{"arg"})
		if want := "807f42efb9cd12546e000bc093ccba25"; err != nil || p.Identity != want {
			t.Errorf("got %+v, %v; want %s", p, err, want)
		}
	}
}
