package result

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestWriteFileFollowsLinkToNewFile(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.MkdirAll("a/b", 0o700), os.Symlink("a/b", "short"),
		os.Symlink("../new", "a/b/link"), WriteFile("short/link", text("one"))); err != nil {
		t.Fatal(err)
	}
	wantFile(t, "a/new", "one")
	wantFile(t, "short/link", "one")
}

// TestWriteFileToRedirectedOutput checks that "-o /dev/stdout >> log" keeps the log.
func TestWriteFileToRedirectedOutput(t *testing.T) {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	saved, err := unix.Dup(1)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(saved)
	err = errors.Join(unix.Dup2(int(log.Fd()), 1), text("head ")(log), WriteFile("/dev/stdout", text("result")), text(" tail")(log), unix.Dup2(saved, 1))
	if err != nil {
		t.Fatal(err)
	}
	wantFile(t, log.Name(), "head result tail")
}

func TestCheckRefusesUnwritableDestination(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.Symlink("missing/out", "dangling"), os.Symlink("loop", "loop")); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]error{"new": nil, os.DevNull: nil, "dangling": fs.ErrNotExist, "loop": unix.ELOOP} {
		if err := (Output{Path: path}).Check(); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", path, err, want)
		}
	}
}
