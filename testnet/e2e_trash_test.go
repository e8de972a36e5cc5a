//go:build e2e

package testnet_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// describeDir returns the mode, the time and the content of everything below a local directory, by path.
func describeDir(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	noError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		if entry.Type() == fs.ModeSymlink {
			all[name], err = os.Readlink(filepath.Join(dir, name))
			return err
		}
		content, _ := os.ReadFile(filepath.Join(dir, name)) // a directory has none
		all[name] = fmt.Sprintf("%v %d %q", info.Mode(), info.ModTime().Unix(), content)
		return nil
	}))
	return all
}

func TestRemovedFolderComesBack(t *testing.T) {
	t.Parallel()
	files := 300
	if os.Getenv(needs.Long) != "" {
		files = 10_000
	}
	in := t.TempDir()
	for i := range files {
		name := filepath.Join(in, fmt.Sprintf("%d/%d/%d", i%5, i%7, i))
		noError(t, os.MkdirAll(filepath.Dir(name), 0o750))
		noError(t, os.WriteFile(name, bytes.Repeat(fmt.Append(nil, i), i%50), 0o600|fs.FileMode(i%2)<<6))
	}
	noError(t, os.Mkdir(filepath.Join(in, "empty"), 0o700))
	noError(t, os.Symlink("0/0/0", filepath.Join(in, "link")))

	simulate(t, testnet.Config{Nodes: 5}, func(t *testing.T, net *testnet.Net) {
		ctx, before, after := t.Context(), filepath.Join(t.TempDir(), "before"), filepath.Join(t.TempDir(), "after")
		_, err := net.Node(0).Tree().Put(ctx, in, "/data", node.PutOptions{}, nil)
		noError(t, err)
		_, err = net.Node(0).Tree().Get(ctx, "/data", before, false, nil)
		noError(t, err)

		noError(t, net.Node(1).Tree().Remove(ctx, "/data", true))
		time.Sleep(time.Hour)
		collectAll(t, ctx, net)
		net.PowerOff(0)
		time.Sleep(time.Minute)

		entries, err := net.Node(2).Tree().Trash(ctx, "/")
		if err != nil || len(entries) != 1 || entries[0].Path != "/data" || entries[0].Files != files || entries[0].Missing > 0 {
			t.Fatalf("the trash has %+v, %v", entries, err)
		}
		_, err = net.Node(3).Tree().Restore(ctx, "/data", node.RestoreOptions{}, nil)
		noError(t, err)

		time.Sleep(time.Hour)
		collectAll(t, ctx, net)
		_, err = net.Node(4).Tree().Get(ctx, "/data", after, false, nil)
		noError(t, err)
		if got, want := describeDir(t, after), describeDir(t, before); !maps.Equal(got, want) {
			t.Errorf("the %d restored paths differ from the %d removed ones", len(got), len(want))
		}
		if entries, err := net.Node(2).Tree().Trash(ctx, "/"); err != nil || len(entries) > 0 {
			t.Errorf("after the restore, the trash has %+v, %v", entries, err)
		}
	})
}

// TestTrashGivesWay writes and removes several times what the stores hold.
func TestTrashGivesWay(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		simulate(t, withQuotas(nodes, 16*mib), func(t *testing.T, net *testnet.Net) {
			ctx := t.Context()
			const rounds = 9
			for i := range rounds {
				tree, name := net.Node(i%nodes).Tree(), fmt.Sprint("/file", i)
				o := node.PutOptions{Copies: nodes, Spread: i%4 == 3}
				if _, err := tree.Put(ctx, tempFile(t, uniqueLines(100+i, 5*mib)), name, o, nil); err != nil {
					t.Fatalf("%d nodes refuse write %d, although they have only trash: %v", nodes, i, err)
				}
				noError(t, tree.Remove(ctx, name, false))
			}

			tree := net.Node(0).Tree()
			if _, err := tree.Restore(ctx, "/file0", node.RestoreOptions{}, nil); !errors.Is(err, node.ErrNotFound) {
				t.Errorf("restoring the oldest file: %v, want %v", err, node.ErrNotFound)
			}
			_, err := tree.Restore(ctx, fmt.Sprint("/file", rounds-1), node.RestoreOptions{}, nil)
			noError(t, err)
		})
	}
}

func TestTrashOfVersions(t *testing.T) {
	t.Parallel()
	simulate(t, testnet.Config{Nodes: 2}, func(t *testing.T, net *testnet.Net) {
		ctx, tree := t.Context(), net.Node(0).Tree()
		for i := range 20 {
			_, err := tree.Put(ctx, tempFile(t, fmt.Append(nil, "version ", i)), "/plan", node.PutOptions{Force: true}, nil)
			noError(t, err)
			time.Sleep(time.Minute)
		}
		entries, err := tree.Trash(ctx, "/plan")
		if err != nil || len(entries) != 4 {
			t.Fatalf("the trash has %+v, %v; want the first version and the three latest", entries, err)
		}

		if _, err := tree.Restore(ctx, "/plan", node.RestoreOptions{}, nil); !errors.Is(err, fs.ErrExist) {
			t.Errorf("restoring over a file: %v, want %v", err, fs.ErrExist)
		}
		for _, c := range []struct{ id, want string }{{entries[3].ID, "version 0"}, {"", "version 19"}} {
			_, err = net.Node(1).Tree().Restore(ctx, "/plan", node.RestoreOptions{ID: c.id, Force: true}, nil)
			noError(t, err)
			if got, err := fs.ReadFile(tree.FS(ctx), "plan"); string(got) != c.want {
				t.Errorf("the file has %q, %v; want %q", got, err, c.want)
			}
			time.Sleep(time.Minute)
		}
	})
}

func TestRestoreFolderOverFile(t *testing.T) {
	t.Parallel()
	simulate(t, testnet.Config{Nodes: 1}, func(t *testing.T, net *testnet.Net) {
		ctx, tree := t.Context(), net.Node(0).Tree()
		noError(t, tree.Mkdir(ctx, "/d/sub", 0o755, true))
		noError(t, tree.Remove(ctx, "/d", true))
		_, err := tree.Put(ctx, tempFile(t, []byte("a file")), "/d", node.PutOptions{}, nil)
		noError(t, err)

		if _, err := tree.Restore(ctx, "/d", node.RestoreOptions{}, nil); !errors.Is(err, node.ErrNotFolder) {
			t.Errorf("without Force: %v, want %v", err, node.ErrNotFolder)
		}
		if done, err := tree.Restore(ctx, "/d", node.RestoreOptions{Force: true}, nil); err != nil || done.Folders != 2 {
			t.Errorf("with Force: %+v, %v", done, err)
		}
		if entries, err := tree.Trash(ctx, "/d"); err != nil || len(entries) != 1 || entries[0].Files != 1 {
			t.Errorf("the trash has %+v, %v; want the file", entries, err)
		}
	})
}

func TestTrashEnds(t *testing.T) {
	t.Parallel()
	simulate(t, testnet.Config{Nodes: 2}, func(t *testing.T, net *testnet.Net) {
		ctx, tree := t.Context(), net.Node(0).Tree()
		wantTrash := func(when string, files int64) {
			t.Helper()
			time.Sleep(time.Hour)
			collectAll(t, ctx, net)
			for _, u := range net.Node(0).StoreUsage(ctx) {
				if u.Trash/mib != files || u.Used()/mib != files {
					t.Errorf("%s, a node uses %+v, want %d MiB of trash", when, u, files)
				}
			}
		}
		for i, name := range []string{"/permanent", "/emptied", "/expired"} {
			_, err := tree.Put(ctx, tempFile(t, uniqueLines(200+i, mib+1000)), name, node.PutOptions{}, nil)
			noError(t, err)
		}

		noError(t, tree.RemovePermanently(ctx, "/permanent", false))
		noError(t, tree.Remove(ctx, "/emptied", false))
		noError(t, tree.Remove(ctx, "/expired", false))
		wantTrash("after the removals", 2)
		_, err := tree.EmptyTrash(ctx, "/emp*")
		noError(t, err)
		wantTrash("after a part was emptied", 1)

		for _, days := range []struct{ pass, files int64 }{{6, 1}, {1, 0}} {
			net.Kill(0)
			net.Kill(1)
			time.Sleep(time.Duration(days.pass) * 24 * time.Hour)
			noError(t, net.Restart(ctx, 0, testnet.KeepDisk))
			noError(t, net.Restart(ctx, 1, testnet.KeepDisk))
			wantTrash(fmt.Sprintf("after %d more days", days.pass), days.files)
		}
	})
}
