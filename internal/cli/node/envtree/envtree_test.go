package envtree

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/meshnode/meshnode/internal/data/fileset"
	"github.com/meshnode/meshnode/internal/data/localset"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/protocol"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, root string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		check(t, os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o755))
		check(t, os.WriteFile(filepath.Join(root, name), []byte(text), 0o755))
	}
}

func scan(t *testing.T, root string) *Listing {
	t.Helper()
	listing, err := Scan(Selection{Root: root, Skip: func(name string) bool { return name == "pkgs" }, Added: map[string]string{"added": "new"}})
	check(t, err)
	return listing
}

// unpacker is a node that unpacks each set.
type unpacker struct{ dir *os.Root }

func (u unpacker) Share(fill func(*fileset.TarWriter) error) (protocol.CID, error) {
	var b bytes.Buffer
	w := fileset.NewTarWriter(&b)
	if err := errors.Join(fill(w), w.Close()); err != nil {
		return "", err
	}
	return "", Unpack(u.dir, &b)
}

func (unpacker) Hold([]protocol.CID) (map[protocol.CID]bool, func()) { return nil, func() {} }

func (unpacker) Report(int64, int64) {}

// relocateInPython is Relocate as a task with Python does it.
func relocateInPython(dir *os.Root, final string) error {
	const program = `import os, sys
from meshnode._files.contents import File
from meshnode._files.relocation import relocate
root, final = sys.argv[1:]
paths = [os.path.join(folder, name) for folder, _, names in os.walk(root) for name in names]
relocate(root, [File(os.path.relpath(path, root), os.path.getsize(path), False) for path in paths], final)`
	cmd := exec.Command("python3", "-B", "-c", program, dir.Name(), final)
	cmd.Dir = "../../../../python"
	if _, err := os.ReadFile(cmd.Dir + "/meshnode/_files/relocation.py"); err != nil { // so that a change reruns the test
		return err
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// transfer unpacks a listing into a new directory, for the path final.
func transfer(t *testing.T, listing *Listing, final string, relocate func(*os.Root, string) error) *os.Root {
	t.Helper()
	dir, err := os.OpenRoot(t.TempDir())
	check(t, err)
	t.Cleanup(func() { dir.Close() })
	for _, part := range listing.Parts {
		sender := localset.Sender{Node: unpacker{dir}}
		_, err := sender.Send(part.Files())
		check(t, err)
	}
	check(t, relocate(dir, final))
	return dir
}

func TestCopyWorksAtAnotherPath(t *testing.T) { checkCopy(t, Relocate) }

func TestPythonMakesTheSameCopy(t *testing.T) {
	needs.Tools(t, "python3")
	checkCopy(t, relocateInPython)
}

func checkCopy(t *testing.T, relocate func(*os.Root, string) error) {
	root, outside := t.TempDir(), t.TempDir()
	binary := func(prefix string) string {
		padded := prefix + "/ssl:" + prefix + "/etc"
		padded += strings.Repeat("\x00", 2*placeholder+10-len(padded))
		return "\x7fELF\x00" + padded + "next\x00" + root + "\x00last\x00"
	}
	write(t, outside, map[string]string{"file": "outside"})
	write(t, root, map[string]string{
		"bin/tool": "#!" + root + "/bin/perl\n" + root + "2\n", "lib/libx.so.1": binary(root),
		"pkgs/cached": "x", "lib/__pycache__/x.pyc": "x",
	})
	check(t, os.Mkdir(root+"/empty", 0o755))
	check(t, syscall.Mkfifo(root+"/pipe", 0o600))
	for name, target := range map[string]string{
		"lib/libx.so": root + "/lib/libx.so.1", "lib64": "lib", "file": outside + "/file", "data": outside, "broken": "nothing",
	} {
		check(t, os.Symlink(target, filepath.Join(root, name)))
	}
	listing := scan(t, root)
	if len(listing.Omitted) != 2 || !strings.HasPrefix(listing.Omitted[0], "data (a link") || listing.Omitted[1] != "pipe (not a regular file)" {
		t.Errorf("omitted %q, want data and pipe", listing.Omitted)
	}
	for _, final := range []string{"/e", "/cache/" + strings.Repeat("long", 50)} {
		dir := transfer(t, listing, final, relocate)
		for name, want := range map[string]string{
			"bin/tool": "#!" + final + "/bin/perl\n" + root + "2\n", "lib64/libx.so": binary(final), "file": "outside", "added": "new",
		} {
			if got, err := dir.ReadFile(name); string(got) != want {
				t.Errorf("%s has %q (%v), want %q", name, got, err, want)
			}
		}
		for name, want := range map[string]bool{"empty": true, "pkgs": false, "lib/__pycache__": false} {
			if _, err := dir.Stat(name); (err == nil) != want {
				t.Errorf("%s exists: %t, want %t", name, err == nil, want)
			}
		}
		if info, err := dir.Stat("bin/tool"); err != nil || info.Mode()&0o100 == 0 {
			t.Errorf("bin/tool is not executable: %v", err)
		}
	}
}

func TestRootMayLeadThroughALink(t *testing.T) {
	parent, err := filepath.EvalSymlinks(t.TempDir())
	check(t, err)
	check(t, os.Symlink("real", parent+"/link"))
	for _, recorded := range []string{"real", "link"} {
		write(t, parent+"/real", map[string]string{"bin/tool": parent + "/" + recorded + "/lib"})
		if got, _ := transfer(t, scan(t, parent+"/link"), "/e", Relocate).ReadFile("bin/tool"); string(got) != "/e/lib" {
			t.Errorf("an environment that was installed as %s has %q", recorded, got)
		}
	}
}

func TestLinksStayInside(t *testing.T) {
	for _, target := range []string{"../../x", "/etc"} {
		dir, err := os.OpenRoot(t.TempDir())
		check(t, err)
		check(t, dir.WriteFile(manifestName, []byte("\n"+target+"\nbin/x\n"), 0o644))
		if Relocate(dir, "/e") == nil {
			t.Errorf("a link to %s was accepted", target)
		}
		dir.Close()
	}
}
