//go:build e2e

package mount_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs/treefstest"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func openFile(t *testing.T, name string, flags int) *os.File {
	t.Helper()
	f, err := os.OpenFile(name, flags, 0o644)
	must(t, err)
	t.Cleanup(func() { f.Close() })
	return f
}

func wantContent(t *testing.T, name, want string) {
	t.Helper()
	if got, err := os.ReadFile(name); err != nil || string(got) != want {
		t.Errorf("%s: got %d bytes %.40q, %v; want %d bytes %.40q", name, len(got), got, err, len(want), want)
	}
}

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(20 * time.Second); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// twoMounts is the same tree, mounted through two nodes.
type twoMounts struct {
	net  *testnet.Net
	dirs [2]string
}

// paths returns the two paths of a file that is named after the test.
func (m twoMounts) paths(t *testing.T) (a, b string) {
	name := strings.ReplaceAll(t.Name(), "/", "-")
	return filepath.Join(m.dirs[0], name), filepath.Join(m.dirs[1], name)
}

func TestTwoMounts(t *testing.T) {
	m := twoMounts{net: start(t)}
	for i := range m.dirs {
		m.dirs[i] = mounted(t, m.net.Node(i).Tree(), treefs.Options{Leases: m.net.Node(i).Leases()})
	}
	t.Run("close-to-open", m.closeToOpen)
	t.Run("snapshot", m.snapshot)
	t.Run("collection", m.collection)
	t.Run("concurrent appends", m.concurrentAppends)
	t.Run("exclusive create", m.exclusiveCreate)
	for kind, lock := range lockers {
		t.Run(kind+" excludes", func(t *testing.T) { m.excludes(t, lock) })
		for how, update := range updates {
			for _, reopen := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s %s reopen=%v", kind, how, reopen), func(t *testing.T) { m.takeTurns(t, lock, update, reopen) })
			}
		}
	}
}

func (m twoMounts) closeToOpen(t *testing.T) {
	a, b := m.paths(t)
	for _, content := range []string{"first", "grown well beyond the cached size", "shrunk", "SHRUNK", "", "again"} {
		must(t, os.WriteFile(a, []byte(content), 0o644))
		wantContent(t, b, content)
		if end, err := openFile(t, b, os.O_RDONLY).Seek(0, io.SeekEnd); err != nil || end != int64(len(content)) {
			t.Errorf("%q ends at %d, %v", content, end, err)
		}
	}
	must(t, os.Remove(a))
	if _, err := os.Open(b); !errors.Is(err, syscall.ENOENT) {
		t.Errorf("opening a removed file: %v", err)
	}
	must(t, os.WriteFile(a, []byte("back"), 0o644))
	wantContent(t, b, "back")
	must(t, os.Remove(a))
	must(t, os.WriteFile(b, []byte("created through a stale name"), 0o644))
	wantContent(t, a, "created through a stale name")
}

func (m twoMounts) snapshot(t *testing.T) {
	a, b := m.paths(t)
	older, newer := strings.Repeat("A", 8<<20), strings.Repeat("B", 5<<20)
	must(t, os.WriteFile(a, []byte(older), 0o644))
	f := openFile(t, b, os.O_RDONLY)
	mapped, err := unix.Mmap(int(f.Fd()), 0, len(older), unix.PROT_READ, unix.MAP_SHARED)
	must(t, err)
	must(t, unix.Munmap(mapped)) // shared mappings are allowed
	head := make([]byte, 4096)
	must(t, second(io.ReadFull(f, head)))

	must(t, os.WriteFile(a, []byte(newer), 0o644))
	wantContent(t, b, newer)
	if rest, err := io.ReadAll(f); err != nil || string(head)+string(rest) != older {
		t.Errorf("the reader got %d bytes, of which %d are new, %v", len(rest), bytes.Count(rest, []byte("B")), err)
	}
	wantContent(t, b, newer)
	wantContent(t, fmt.Sprint("/proc/self/fd/", f.Fd()), older)
	opened, err := f.Stat()
	must(t, err)
	named, err := os.Stat(b)
	must(t, err)
	if !os.SameFile(opened, named) || opened.Size() != int64(len(older)) || named.Size() != int64(len(newer)) {
		t.Errorf("the open file is %+v, and its path is %+v", opened.Sys(), named.Sys())
	}
}

func (m twoMounts) collection(t *testing.T) {
	_, b := m.paths(t)
	ctx, tree, content := t.Context(), m.net.Node(0).Tree(), strings.Repeat("retained", 1<<19)
	info, err := tree.Write(ctx, api.FileInfo{Path: "/" + filepath.Base(b), Mode: 0o644, Copies: 1}, strings.NewReader(content))
	must(t, err)
	control, err := tree.Write(ctx, api.FileInfo{Path: "/control", Copies: 1}, strings.NewReader("never opened"))
	must(t, err)
	collected := func(file api.FileInfo) func() bool {
		return func() bool {
			for i := range 3 {
				must(t, second(m.net.Node(i).Collect(ctx, node.CollectOptions{All: true})))
			}
			return len(m.net.Node(0).Holders(ctx, file.CID)) == 0
		}
	}
	f := openFile(t, b, os.O_RDONLY)
	must(t, errors.Join(tree.RemovePermanently(ctx, info.Path, false), tree.RemovePermanently(ctx, control.Path, false)))
	eventually(t, "a file that is not open is collected", collected(control))
	if got, err := io.ReadAll(f); err != nil || string(got) != content {
		t.Errorf("read %d of %d bytes, %v", len(got), len(content), err)
	}
	must(t, f.Close())
	eventually(t, "the closed file is collected", collected(info))
}

func (m twoMounts) concurrentAppends(t *testing.T) {
	a, b := m.paths(t)
	must(t, os.WriteFile(a, []byte("start\n"), 0o644))
	first, late := openFile(t, a, os.O_WRONLY|os.O_APPEND), openFile(t, b, os.O_WRONLY|os.O_APPEND)
	must(t, errors.Join(second(first.WriteString("first\n")), second(late.WriteString("late\n")), first.Close()))
	if late.Close() != nil {
		wantContent(t, a, "start\nfirst\n") // a refused save changes nothing
		return
	}
	wantContent(t, a, "start\nlate\n")
	conflicts, _ := filepath.Glob(a + ".conflict-*")
	if len(conflicts) != 1 {
		t.Fatalf("conflict files: %q", conflicts)
	}
	wantContent(t, conflicts[0], "start\nfirst\n")
}

func (m twoMounts) exclusiveCreate(t *testing.T) {
	a, b := m.paths(t)
	for round := range 10 {
		var winners atomic.Int32
		var wg sync.WaitGroup
		for _, name := range []string{a, b} {
			wg.Go(func() {
				f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
				if err == nil {
					winners.Add(1)
					err = f.Close()
				}
				if err != nil && !errors.Is(err, syscall.EEXIST) {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		if n := winners.Load(); n != 1 {
			t.Fatalf("round %d: %d mounts created the file", round, n)
		}
		must(t, os.Remove([]string{a, b}[round%2]))
	}
}

// locker applies unix.LOCK_EX, with or without unix.LOCK_NB, or unix.LOCK_UN to a whole file.
type locker func(f *os.File, how int) error

var lockers = map[string]locker{
	"flock": func(f *os.File, how int) error { return unix.Flock(int(f.Fd()), how) },
	"fcntl": func(f *os.File, how int) error {
		cmd, lock := unix.F_SETLKW, unix.Flock_t{Type: unix.F_WRLCK}
		if how&unix.LOCK_NB != 0 {
			cmd = unix.F_SETLK
		}
		if how == unix.LOCK_UN {
			lock.Type = unix.F_UNLCK
		}
		return unix.FcntlFlock(f.Fd(), cmd, &lock)
	},
}

func (m twoMounts) excludes(t *testing.T, lock locker) {
	a, b := m.paths(t)
	holder, other := openFile(t, a, os.O_RDWR|os.O_CREATE), openFile(t, b, os.O_RDWR|os.O_CREATE)
	must(t, lock(holder, unix.LOCK_EX))
	if err := lock(other, unix.LOCK_EX|unix.LOCK_NB); !errors.Is(err, syscall.EAGAIN) {
		t.Errorf("a second mount got the lock: %v", err)
	}
	probe := unix.Flock_t{Type: unix.F_RDLCK}
	if err := unix.FcntlFlock(other.Fd(), unix.F_GETLK, &probe); err != nil || probe.Type != unix.F_WRLCK {
		t.Errorf("F_GETLK reports %+v, %v", probe, err)
	}
	must(t, holder.Close())
	must(t, lock(other, unix.LOCK_EX))
}

// update adds one line with the next number to a locked file.
type update struct {
	flags int
	apply func(f *os.File) error
}

var updates = map[string]update{
	"rewrite": {os.O_RDWR, func(f *os.File) error {
		old, err := io.ReadAll(io.NewSectionReader(f, 0, 1<<20))
		if err != nil {
			return err
		}
		return errors.Join(f.Truncate(0), second(f.WriteAt(fmt.Appendln(old, bytes.Count(old, []byte("\n"))), 0)))
	}},
	"append": {os.O_RDWR | os.O_APPEND, func(f *os.File) error {
		// The write comes first, while the kernel's size is still outdated.
		if _, err := f.WriteString("line "); err != nil {
			return err
		}
		old, err := io.ReadAll(io.NewSectionReader(f, 0, 1<<20))
		return errors.Join(err, second(fmt.Fprintln(f, bytes.Count(old, []byte("\n")))))
	}},
}

// takeTurns has a program on each mount update one file under a lock. Each either keeps the file
// open and unlocks it, or opens it for every turn and lets the close release the lock.
func (m twoMounts) takeTurns(t *testing.T, lock locker, u update, reopen bool) {
	const turns = 20
	a, b := m.paths(t)
	program := func(name string) (err error) {
		var f *os.File
		defer func() { f.Close() }()
		for turn := 0; turn < turns && err == nil; turn++ {
			if f == nil || reopen {
				if f, err = os.OpenFile(name, u.flags|os.O_CREATE, 0o644); err != nil {
					return err
				}
			}
			if err = lock(f, unix.LOCK_EX); err != nil {
				return err
			}
			if err = u.apply(f); reopen {
				err = errors.Join(err, f.Close())
			} else {
				err = errors.Join(err, lock(f, unix.LOCK_UN))
			}
		}
		return err
	}
	other := make(chan error)
	go func() { other <- program(b) }()
	must(t, errors.Join(program(a), <-other))
	var want strings.Builder
	for i := range 2 * turns {
		if u.flags&os.O_APPEND != 0 {
			want.WriteString("line ")
		}
		want.WriteString(strconv.Itoa(i) + "\n")
	}
	wantContent(t, a, want.String())
	wantContent(t, b, want.String())
	if conflicts, _ := filepath.Glob(a + ".conflict-*"); len(conflicts) > 0 {
		t.Errorf("conflict files: %q", conflicts)
	}
}

// TestAlternatingSaves has two mounts overwrite one file while both also read it.
func TestAlternatingSaves(t *testing.T) {
	tree := treefstest.New(t)
	versions := []string{strings.Repeat("a", 5000), strings.Repeat("b", 9000)}
	var wg sync.WaitGroup
	for _, version := range versions {
		name := filepath.Join(mounted(t, tree, treefs.Options{}), "state")
		wg.Go(func() {
			for i := range 200 {
				if err := os.WriteFile(name, []byte(version), 0o644); err != nil {
					t.Errorf("save %d: %v", i, err)
				}
				// The other mount's file is empty between its creation and its first write.
				if got, err := os.ReadFile(name); err != nil || len(got) > 0 && !slices.Contains(versions, string(got)) {
					t.Errorf("read %d after saving %.1s: %d bytes that no version had, with the runs %q and %d zeros, %v",
						i, version, len(got), slices.Compact(slices.Clone(got)), bytes.Count(got, []byte{0}), err)
				}
			}
		})
	}
	wg.Wait()
}

// TestTruncationReachesTheOpenVersion has another mount save between an open and the request for its O_TRUNC.
func TestTruncationReachesTheOpenVersion(t *testing.T) {
	tree := treefstest.New(t)
	here, there := filepath.Join(mounted(t, tree, treefs.Options{}), "f"), filepath.Join(mounted(t, tree, treefs.Options{}), "f")
	must(t, os.WriteFile(here, []byte("a long version"), 0o644))
	f, err := os.OpenFile(here, os.O_WRONLY, 0)
	must(t, err)
	must(t, os.WriteFile(there, []byte("another"), 0o644))
	must(t, os.Truncate(fmt.Sprintf("/proc/self/fd/%d", f.Fd()), 0)) // which passes no handle either
	must(t, errors.Join(second(f.WriteString("new")), f.Close()))
	if got, err := os.ReadFile(here); err != nil || string(got) != "new" {
		t.Errorf("read %q, %v; want the last version alone", got, err)
	}
}

// TestAtomicReplace checks that readers on both mounts always find one whole version of a file
// that is replaced by renames.
func TestAtomicReplace(t *testing.T) {
	tree := treefstest.New(t)
	dirs := []string{mounted(t, tree, treefs.Options{}), mounted(t, tree, treefs.Options{})}
	version := func(b byte) []byte { return bytes.Repeat([]byte{b}, 1000+100*int(b)) }
	replace := func(b byte) error {
		temporary := filepath.Join(dirs[0], "tmp")
		return errors.Join(os.WriteFile(temporary, version(b), 0o644), syscall.Rename(temporary, filepath.Join(dirs[0], "f")))
	}
	must(t, replace(0))
	var done atomic.Bool
	var wg sync.WaitGroup
	defer wg.Wait()
	defer done.Store(true)
	for _, dir := range slices.Repeat(dirs, 2) {
		wg.Go(func() {
			for !done.Load() {
				if got, err := os.ReadFile(filepath.Join(dir, "f")); err != nil || len(got) == 0 || !bytes.Equal(got, version(got[0])) {
					t.Errorf("read %d bytes that no version had, %v", len(got), err)
					return
				}
			}
		})
	}
	for i := range 500 {
		must(t, replace(byte(i)))
	}
}

func TestOutageIsAnIOError(t *testing.T) {
	tree := treefstest.New(t)
	dir := mounted(t, tree, treefs.Options{})
	known := filepath.Join(dir, "known")
	must(t, os.WriteFile(known, []byte("x"), 0o644))
	tree.FailLookups(func(string, string) error { return api.ErrUnreachable })
	defer tree.FailLookups(nil)
	for what, err := range map[string]error{
		"list":   second(os.ReadDir(dir)),
		"stat":   second(os.Stat(filepath.Join(dir, "unknown"))),
		"open":   second(os.ReadFile(known)),
		"create": os.WriteFile(filepath.Join(dir, "new"), nil, 0o644),
	} {
		if !errors.Is(err, syscall.EIO) {
			t.Errorf("%s: got %v, want EIO", what, err)
		}
	}
}

func TestTimesAreExact(t *testing.T) {
	tree := treefstest.New(t)
	dir := mounted(t, tree, treefs.Options{})
	check := func(name string, want time.Time) {
		t.Helper()
		stored, err := tree.Stat(t.Context(), "/"+name)
		must(t, err)
		shown, err := os.Lstat(filepath.Join(dir, name))
		must(t, err)
		if !shown.ModTime().Equal(stored.ModTime) || !want.IsZero() && !want.Equal(stored.ModTime) {
			t.Errorf("%s: the mount shows %v and the tree has %v; want %v", name, shown.ModTime(), stored.ModTime, want)
		}
	}
	directory, file := filepath.Join(dir, "d"), filepath.Join(dir, "d", "f")
	must(t, os.Mkdir(directory, 0o755))
	check("d", time.Time{})
	f := openFile(t, file, os.O_WRONLY|os.O_CREATE)
	old := time.Unix(1e9, 1)
	must(t, errors.Join(second(f.WriteString("x")), os.Chtimes(directory, old, old)))
	check("d", old)
	must(t, f.Close()) // the tree updates the directory's time when the new file is saved
	check("d", time.Time{})
	if saved, err := tree.Stat(t.Context(), "/d"); err != nil || !saved.ModTime.After(old) {
		t.Errorf("after the save, the folder has the time %v (%v)", saved.ModTime, err)
	}
	check("d/f", time.Time{})
	for _, at := range []time.Time{time.Unix(1e9, 123456789), time.Unix(0, 0), time.Unix(-1e8, 999999999)} {
		must(t, errors.Join(os.Chtimes(file, at, at), os.Chtimes(directory, at, at)))
		check("d/f", at)
		check("d", at)
	}
}

// TestRemovedFileKeepsItsAttributes checks that fchmod of a removed file affects only that file.
func TestRemovedFileKeepsItsAttributes(t *testing.T) {
	tree := treefstest.New(t)
	name := filepath.Join(mounted(t, tree, treefs.Options{}), "x")
	f := openFile(t, name, os.O_WRONLY|os.O_CREATE)
	must(t, errors.Join(os.Remove(name), f.Chmod(0o600)))
	info, err := f.Stat()
	must(t, err)
	if root, err := tree.Stat(t.Context(), "/"); err != nil || root.Mode != 0o755 || info.Mode() != 0o600 {
		t.Errorf("the file has mode %v and the root %o, %v", info.Mode(), root.Mode, err)
	}
}
