//go:build e2e

package mount_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/tree/mount"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/storage"
	"github.com/meshnode/meshnode/testnet"
)

// mounted mounts a tree on a temporary directory and returns the directory.
func mounted(t *testing.T, tree treefs.Tree, o treefs.Options) string {
	t.Helper()
	files, err := treefs.New(tree, o)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	ctx, unmount := context.WithCancel(context.Background())
	ready, done := make(chan struct{}), make(chan error, 1)
	go func() { done <- mount.Run(ctx, mount.Config{Files: files, Dir: dir, Ready: func() { close(ready) }}) }()
	end := func() error {
		unmount()
		err := <-done
		return errors.Join(err, files.Close())
	}
	select {
	case <-ready:
		t.Cleanup(func() {
			if err := end(); err != nil {
				t.Error(err)
			}
		})
	case err := <-done:
		done <- nil
		_ = end()
		skipIfCannotMount(t, err)
		t.Fatal(err)
	}
	return dir
}

// skipIfCannotMount skips the test if err says that this machine has no FUSE or forbids mounting.
// The caller must treat any other error as a failure.
func skipIfCannotMount(t *testing.T, err error) {
	t.Helper()
	if errors.Is(err, mount.ErrNoFUSE) || errors.Is(err, mount.ErrNoHelper) || errors.Is(err, fs.ErrPermission) {
		needs.NotRun(t, "nothing can be mounted here: %v", err)
	}
}

// shell runs a script in dir, in a separate process and with a timeout, and returns its output.
func shell(t *testing.T, dir, script string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", append([]string{"-euc", `cd "$0"; ` + script, dir}, args...)...)
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

func start(t *testing.T) *testnet.Net {
	t.Helper()
	if f, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0); err != nil {
		needs.NotRun(t, "/dev/fuse cannot be opened: %v", err)
	} else {
		f.Close()
	}
	net, err := testnet.Start(t.Context(), testnet.Config{Nodes: 3})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { net.Close() })
	return net
}

// notReadInPlace checks that a store does not depend on a file in a mount. It would otherwise answer the
// mount's request for a block by reading the mount.
func notReadInPlace(t *testing.T, dir string) {
	shell(t, dir, `mkdir input; seq 300000 >input/f`)
	defer shell(t, dir, `rm -r input`)
	store, err := storage.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	hold := store.Hold()
	defer hold.Release()
	imported, err := storage.ImportInPlace(t.Context(), hold, hold, filepath.Join(dir, "input"), nil)
	if err != nil {
		t.Fatal(err)
	}
	if stored, err := store.Complete(t.Context(), imported.Root); !stored {
		t.Errorf("the store reads the file from the mount: %v", err)
	}
}

func TestMount(t *testing.T) {
	net := start(t)
	tree := net.Node(0).Tree()
	dir := mounted(t, tree, treefs.Options{})
	t.Run("folder", func(t *testing.T) {
		source, err := filepath.Abs("../treefs") // about 20 files and a subdirectory
		if err != nil {
			t.Fatal(err)
		}
		shell(t, dir, `cp -r "$1" net; diff -r "$1" net`, source)
		shell(t, dir, `cp -a net again; diff -r net again; rm -r net again; test -z "$(ls -A)"`)
	})
	t.Run("shell", func(t *testing.T) {
		for script, want := range map[string]string{
			`echo one >a; echo two >>a; cat a; rm a`:                                                                "one\ntwo\n",
			`printf 123456 >b; truncate -s 3 b; cat b; truncate -s 5 b; wc -c <b; rm b`:                             "1235\n",
			`echo x >c; echo y >d; mv c d; cat d; ls; rm d`:                                                         "x\nd\n",
			`ln -s no/where l; readlink l; rm l`:                                                                    "no/where\n",
			`echo x >e; chmod 640 e; touch -d @1000000000 e; stat -c '%a %Y %s' e; rm e`:                            "640 1000000000 2\n",
			`mkdir -p f/g; echo x >f/g/h; mv f i; cat i/g/h; rm -r i; ls`:                                           "x\n",
			`mkdir j; rmdir j; ls`:                                                                                  "",
			`echo x >k; ln k l 2>/dev/null || echo refused; chown 1:1 k; rm k`:                                      "refused\n",
			`mkdir q; echo x >q/r; sync q/r q .; rm -r q; ls`:                                                       "",
			`echo x >m; echo y >n; mv -n m n; cat m n; rm m n`:                                                      "x\ny\n",
			`exec 3>o; echo x >&3; cat o; rm o; echo y >&3; exec 3>&-; ls`:                                          "x\n",
			`printf abc >'p q'; (printf B | dd of='p q' bs=1 seek=1 conv=notrunc 2>/dev/null); cat 'p q'; rm 'p q'`: "aBc",
		} {
			if got := shell(t, dir, script); got != want {
				t.Errorf("%s:\n%q, want %q", script, got, want)
			}
		}
	})
	t.Run("large", func(t *testing.T) { large(t, dir, tree) })
	t.Run("input", func(t *testing.T) { notReadInPlace(t, dir) })
	t.Run("errors", func(t *testing.T) { errnos(t, dir) })
	t.Run("others", func(t *testing.T) {
		shell(t, dir, `echo seen >seen`)
		info, err := net.Node(2).Tree().Stat(t.Context(), "/seen")
		var out bytes.Buffer
		if err := errors.Join(err, net.Node(2).Tree().Read(t.Context(), info, 0, -1, &out)); err != nil || out.String() != "seen\n" {
			t.Errorf("another node reads %q, %v", out.String(), err)
		}
	})
}

// large writes to random offsets of a large file, and compares every byte.
func large(t *testing.T, dir string, tree treefs.Tree) {
	const size = 20 << 20
	want := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(want)
	at := filepath.Join(dir, "large")
	if err := os.WriteFile(at, want, 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := os.OpenFile(at, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	random := rand.New(rand.NewPCG(3, 4))
	for range 200 {
		off, p := random.IntN(size), bytes.Repeat([]byte{byte(random.Uint32())}, random.IntN(1<<16))
		overwritten := copy(want[off:], p)
		want = append(want, p[overwritten:]...)
		if _, err := f.WriteAt(p, int64(off)); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(at); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the mounted file differs: %d bytes, want %d, %v", len(got), len(want), err)
	}
	var out bytes.Buffer
	info, err := tree.Stat(t.Context(), "/large")
	if err := errors.Join(err, tree.Read(t.Context(), info, 0, -1, &out)); err != nil || !bytes.Equal(out.Bytes(), want) {
		t.Errorf("the saved file differs: %d bytes, want %d, %v", out.Len(), len(want), err)
	}
}

func errnos(t *testing.T, dir string) {
	at := func(name string) string { return filepath.Join(dir, name) }
	if err := errors.Join(os.MkdirAll(at("folder/in"), 0o755), os.WriteFile(at("file"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(at("folder"))
	for name, c := range map[string]struct {
		err  error
		want syscall.Errno
	}{
		"open a missing file": {second(os.Open(at("none"))), syscall.ENOENT},
		"make a folder":       {os.Mkdir(at("folder"), 0o755), syscall.EEXIST},
		"write a folder":      {os.WriteFile(at("folder"), nil, 0o600), syscall.EISDIR},
		"below a file":        {second(os.Stat(at("file/x"))), syscall.ENOTDIR},
		"full folder":         {syscall.Rmdir(at("folder")), syscall.ENOTEMPTY},
		"long name":           {os.Mkdir(at(strings.Repeat("n", 256)), 0o755), syscall.ENAMETOOLONG},
		"not UTF-8":           {os.Mkdir(at("\xff"), 0o755), syscall.EINVAL},
		"hard link":           {os.Link(at("file"), at("other")), syscall.EPERM},
		"FIFO":                {unix.Mkfifo(at("fifo"), 0o644), syscall.ENOTSUP},
		"fallocate":           {unix.Fallocate(int(openFile(t, at("file"), os.O_RDWR).Fd()), 0, 0, 10), syscall.ENOTSUP},
		"xattr":               {unix.Setxattr(at("file"), "user.x", nil, 0), syscall.ENOTSUP},
		"no replacing":        {unix.Renameat2(unix.AT_FDCWD, at("file"), unix.AT_FDCWD, at("folder"), unix.RENAME_NOREPLACE), syscall.EEXIST},
		"exchange":            {unix.Renameat2(unix.AT_FDCWD, at("file"), unix.AT_FDCWD, at("folder"), unix.RENAME_EXCHANGE), syscall.EINVAL},
		"too large a file":    {os.Truncate(at("file"), 1<<50), syscall.EFBIG},
	} {
		if !errors.Is(c.err, c.want) {
			t.Errorf("%s: %v, want %v", name, c.err, c.want)
		}
	}
}

func second[T any](_ T, err error) error { return err }

// TestReadOnly mounts one directory of the tree read-only.
func TestReadOnly(t *testing.T) {
	net := start(t)
	tree := net.Node(0).Tree()
	if err := tree.Mkdir(t.Context(), "/sub", 0o755, false); err != nil {
		t.Fatal(err)
	}
	if _, err := tree.Write(t.Context(), api.FileInfo{Path: "/sub/x", Mode: 0o644}, strings.NewReader("x")); err != nil {
		t.Fatal(err)
	}
	dir := mounted(t, tree, treefs.Options{Root: "/sub", ReadOnly: true})
	if got := shell(t, dir, "ls; cat x"); got != "x\nx" {
		t.Errorf("got %q", got)
	}
	if err := os.WriteFile(filepath.Join(dir, "x"), nil, 0o600); !errors.Is(err, syscall.EROFS) {
		t.Errorf("writing returned %v, want EROFS", err)
	}
}

// TestUnmountInUse stops a mount while a file is open, and mounts on the same directory again.
func TestUnmountInUse(t *testing.T) {
	net := start(t)
	files, err := treefs.New(net.Node(0).Tree(), treefs.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer files.Close()
	dir := t.TempDir()
	var open *os.File
	for range 2 {
		ctx, unmount := context.WithCancel(t.Context())
		err = mount.Run(ctx, mount.Config{Files: files, Dir: dir, Ready: func() {
			open, err = os.Create(filepath.Join(dir, "x"))
			if err != nil {
				t.Error(err)
			} else if _, err := fmt.Fprint(open, "kept"); err != nil {
				t.Error(err)
			}
			unmount()
		}})
		unmount()
		skipIfCannotMount(t, err)
		if err != nil {
			t.Error(err)
		}
		_ = open.Close() // its file system is gone
		if in, err := os.ReadDir(dir); err != nil || len(in) != 0 {
			t.Errorf("the folder has %v afterwards, %v", in, err)
		}
		var out bytes.Buffer
		info, err := net.Node(1).Tree().Stat(t.Context(), "/x")
		if err := errors.Join(err, net.Node(1).Tree().Read(t.Context(), info, 0, -1, &out)); err != nil || out.String() != "kept" {
			t.Errorf("the file that was open has %q, %v", out.String(), err)
		}
	}
}

func TestMountpoint(t *testing.T) {
	full := t.TempDir()
	if err := os.Mkdir(filepath.Join(full, "x"), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{full, filepath.Join(full, "none")} {
		if err := mount.Run(t.Context(), mount.Config{Dir: dir}); !errors.Is(err, mount.ErrMountpoint) {
			t.Errorf("%s: %v", dir, err)
		}
	}
}
