//go:build e2e

package testnet_test

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// mount returns the file system that a mount on a node would use.
func (m offline) mount(i int) *treefs.FS {
	files, err := treefs.New(m.tree(i), treefs.Options{Leases: m.net.Node(i).Leases()})
	m.must(err)
	m.t.Cleanup(func() { files.Close() })
	return files
}

// edit opens a file and appends to it without saving.
func (m offline) edit(files *treefs.FS, name, text string) *treefs.Handle {
	h, err := files.Open(m.t.Context(), name, os.O_WRONLY|os.O_CREATE, 0o644)
	m.must(err)
	_, err = h.WriteAt(m.t.Context(), []byte(text), treefs.AtEnd)
	m.must(err)
	return h
}

// TestOpenFilesSurviveTheirDirectory is TestEditsSurviveTheirDirectory for connected nodes.
func TestOpenFilesSurviveTheirDirectory(t *testing.T) {
	runOffline(t, 2, func(m offline) {
		ctx, files, other := m.t.Context(), m.mount(0), m.tree(1)
		var open []*treefs.Handle
		for _, name := range []string{"/folder", "/moved/f", "/gone/sub/f", "/file/f"} {
			m.put(0, name, "old")
			open = append(open, m.edit(files, name, "+"))
		}
		open = append(open, m.edit(files, "/gone/new", "new"))
		m.must(other.Rename(ctx, "/moved", "/to"))
		for _, name := range []string{"/folder", "/gone", "/file"} {
			m.must(other.Remove(ctx, name, true))
		}
		m.put(1, "/file", "a file now")
		m.put(1, "/folder/in", "inside")
		m.must(open[0].Flush(ctx)) // the next save replaces this conflict file
		_, err := open[0].WriteAt(ctx, []byte("+"), treefs.AtEnd)
		m.must(err)
		for _, h := range open {
			m.must(h.Close(ctx))
		}
		m.expect("/folder/in=inside", "/folder~=old++", "/moved/f=old+", "/to/f=old", "/gone/sub/f=old+", "/gone/new=new",
			"/file/f=old+", "/file~=a file now")
	})
}

func TestSaveKeepsAConcurrentChmod(t *testing.T) {
	runOffline(t, 2, func(m offline) {
		ctx := m.t.Context()
		m.put(0, "/f", "old")
		h := m.edit(m.mount(0), "/f", "+")
		saveAndWant := func(mode uint32) {
			m.must(h.Flush(ctx))
			if info, err := m.tree(1).Stat(ctx, "/f"); err != nil || info.Mode != mode || h.Stat().Mode != mode {
				m.t.Errorf("the tree has mode %o and the open file %o, %v; want %o", info.Mode, h.Stat().Mode, err, mode)
			}
		}
		m.must(m.tree(1).SetAttributes(ctx, "/f", new(fs.FileMode(0o600)), nil))
		saveAndWant(0o600)
		m.must(errors.Join(h.Truncate(ctx, 1), h.SetAttributes(ctx, new(fs.FileMode(0o755)), nil)))
		saveAndWant(0o755)
		m.must(h.Close(ctx))
	})
}

func TestOpenFileSurvivesARestart(t *testing.T) {
	runOffline(t, 2, func(m offline) {
		ctx := m.t.Context()
		m.put(0, "/f", "snapshot")
		h, err := m.mount(0).Open(ctx, "/f", os.O_RDONLY, 0)
		m.must(err)
		m.net.Kill(0)
		m.must(m.net.Restart(ctx, 0, testnet.KeepDisk))
		m.settle(m.all())
		m.must(m.tree(1).Remove(ctx, "/f", false))
		for _, i := range m.all() { // not m.collect, which ends all leases
			_, err := m.net.Node(i).Collect(ctx, node.CollectOptions{All: true})
			m.must(err)
		}
		if err := m.tree(0).Read(ctx, h.Stat(), 0, -1, io.Discard); err != nil {
			m.t.Errorf("the content of the open file was collected: %v", err)
		}
	})
}

// slowUpload runs a function before it yields its content.
type slowUpload struct {
	io.Reader
	meanwhile func()
}

func (s slowUpload) Read(p []byte) (int, error) {
	s.meanwhile()
	return s.Reader.Read(p)
}

func TestUploadKeepsAConcurrentSave(t *testing.T) {
	runOffline(t, 2, func(m offline) {
		ctx, local := m.t.Context(), filepath.Join(m.t.TempDir(), "f")
		m.must(os.WriteFile(local, []byte("upload"), 0o644))
		m.put(0, "/write", "old")
		m.put(0, "/put", "old")
		save := func(name string) func() { return sync.OnceFunc(func() { m.put(1, name, "saved") }) }
		for _, name := range []string{"/write", "/new"} {
			_, err := m.tree(0).Write(ctx, node.FileInfo{Path: name}, slowUpload{strings.NewReader("upload"), save(name)})
			m.must(err)
		}
		meanwhile := save("/put")
		_, err := m.tree(0).Put(ctx, local, "/put", node.PutOptions{Force: true}, func(int64, int64) { meanwhile() })
		m.must(err)
		m.must(m.tree(0).Symlink(ctx, "x", "/link"))
		m.put(0, "/link", "replaces the link")
		m.expect("/write=upload", "/write~=saved", "/new=upload", "/new~=saved", "/put=upload", "/put~=saved", "/link=replaces the link")
		if all, err := m.tree(0).List(ctx, "/"); err != nil || len(all) != 7 {
			m.t.Errorf("the replaced link was kept: %v, %v", all, err)
		}
	})
}

func TestConflictOfALongName(t *testing.T) {
	runOffline(t, 1, func(m offline) {
		ctx, name := m.t.Context(), "/"+strings.Repeat("n", 240)+"-1.txt"
		m.put(0, name, "first")
		_, err := m.tree(0).Write(ctx, node.FileInfo{Path: name, Base: &node.Base{}}, strings.NewReader("second"))
		m.must(err)
		all, err := m.tree(0).List(ctx, "/")
		if err != nil || len(all) != 2 || all[0].ConflictOf != name || all[1].ConflictOf != "" {
			m.t.Fatalf("the root has %+v, %v", all, err)
		}
		if original, ok := node.ConflictOf(all[0].Path); !ok || original != "" {
			m.t.Errorf("the shortened name gives %q, %v", original, ok)
		}
	})
}

func TestMoveOntoItself(t *testing.T) {
	runOffline(t, 1, func(m offline) {
		m.put(0, "/f", "x")
		m.must(m.tree(0).Rename(m.t.Context(), "/f", "/f"))
		if err := m.tree(0).Rename(m.t.Context(), "/typo", "/typo"); !errors.Is(err, fs.ErrNotExist) {
			m.t.Errorf("moving a missing file returned %v", err)
		}
		m.expect("/f=x")
	})
}
