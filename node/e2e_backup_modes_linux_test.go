//go:build e2e

package node

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	fusefs "github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// modelessFS shows every file as open to all users, as exFAT does.
type modelessFS struct{ fuse.RawFileSystem }

func (m modelessFS) GetAttr(cancel <-chan struct{}, in *fuse.GetAttrIn, out *fuse.AttrOut) fuse.Status {
	status := m.RawFileSystem.GetAttr(cancel, in, out)
	out.Mode |= 0o777
	return status
}

// mountModeless shows a directory without its modes, and returns where.
func mountModeless(t *testing.T, dir string) string {
	root, err := fusefs.NewLoopbackRoot(dir)
	must(t, err)
	at := t.TempDir()
	files := modelessFS{fusefs.NewNodeFS(root, &fusefs.Options{})} // without timeouts, every stat calls GetAttr
	server, err := fuse.NewServer(files, at, &fuse.MountOptions{DirectMountStrict: true})
	if err != nil {
		needs.NotRun(t, "mounting with FUSE needs root: %v", err)
	}
	go server.Serve()
	t.Cleanup(func() { must(t, server.Unmount()) })
	must(t, server.WaitMount())
	return at
}

func TestBackupOnADiskWithoutModes(t *testing.T) {
	n, disk := startNode(t, nil, Config{}), t.TempDir()
	_, err := n.Backup(t.Context(), disk, nil) // it has the keys in clear text, as that of an earlier release does
	must(t, err)
	modeless := mountModeless(t, disk)

	_, err = n.Backup(t.Context(), modeless, nil)
	if !errors.Is(err, ErrInput) || !strings.Contains(err.Error(), datadir.PassphraseSecret) {
		t.Fatalf("without a passphrase: %v", err)
	}
	must(t, n.Secrets().Set(datadir.PassphraseSecret, "made up"))
	_, err = n.Backup(t.Context(), modeless, nil)
	must(t, err)
	for _, name := range datadir.KeyFiles() {
		if _, err := os.Stat(filepath.Join(disk, name)); err == nil {
			t.Errorf("the backup has %s in clear text", name)
		}
	}
	must(t, n.Close())

	t.Setenv(datadir.PassphraseVariable, "another")
	if _, err := datadir.Restore(disk); !errors.Is(err, ErrInput) || !datadir.IsBackup(disk) {
		t.Fatalf("with a wrong passphrase: %v", err)
	}
	t.Setenv(datadir.PassphraseVariable, "made up")
	if restored := startNode(t, nil, Config{Dir: disk}); restored.ID() != n.ID() {
		t.Errorf("the restored node is %s, want %s", restored.ID(), n.ID())
	}
}
