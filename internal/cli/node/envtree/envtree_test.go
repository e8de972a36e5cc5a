package envtree

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/internal/feature/environments/envcache"
	"github.com/meshnode/meshnode/internal/frontend/localset"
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
	listing, err := Scan(Selection{Root: root, Skip: func(name string) bool { return name == "pkgs" }})
	check(t, err)
	return listing
}

// store is a node that keeps sets in memory.
type store struct{ *dagtest.Memory }

func (s store) Share(fill func(*fileset.TarWriter) error) (protocol.CID, error) {
	var b bytes.Buffer
	ctx, w, set := context.Background(), fileset.NewTarWriter(&b), fileset.Builder{Put: s}
	if err := errors.Join(fill(w), w.Close(), set.AddTar(ctx, &b, nil)); err != nil {
		return "", err
	}
	return set.Finish(ctx)
}

func (store) Hold([]protocol.CID) (map[protocol.CID]bool, func()) { return nil, func() {} }

func (store) Report(int64, int64) {}

// transfer returns the copy that a worker makes of a listing.
func transfer(t *testing.T, listing *Listing) *os.Root {
	t.Helper()
	node, recipe := store{dagtest.NewMemory()}, envcache.Recipe{}
	for _, part := range listing.Parts {
		set, err := (&localset.Sender{Node: node}).Send(part.Files())
		check(t, err)
		recipe.Installation = append(recipe.Installation, set)
	}
	trees := envcache.NewTrees(t.TempDir(), func(context.Context, []protocol.CID) (fileset.Source, func()) {
		return fileset.Source{Get: node, Prefetch: func([]protocol.CID) {}}, func() {}
	})
	tree, err := trees.Provide(t.Context(), "", recipe, func(int64, int64) {})
	check(t, err)
	t.Cleanup(tree.Close)
	dir, err := os.OpenRoot(tree.Dir)
	check(t, err)
	t.Cleanup(func() { dir.Close() })
	return dir
}

func TestCopyWorksAtALongerPath(t *testing.T) { checkCopy(t, t.TempDir()) }

func TestCopyWorksAtAShorterPath(t *testing.T) {
	checkCopy(t, filepath.Join(t.TempDir(), strings.Repeat("long", 25)))
}

func checkCopy(t *testing.T, root string) {
	const placeholder = 255
	far := strings.Repeat(" ", 256<<10-3) // the path then straddles two reads
	outside := t.TempDir()
	binary := func(prefix string) string {
		padded := prefix + "/ssl:" + prefix + "/etc"
		padded += strings.Repeat("\x00", 2*placeholder+10-len(padded))
		return "\x7fELF\x00" + padded + "next\x00" + root + "\x00last\x00"
	}
	write(t, outside, map[string]string{"file": "outside"})
	write(t, root, map[string]string{
		"bin/tool": "#!" + root + "/bin/perl\n" + root + "2\n", "lib/libx.so.1": binary(root),
		"far": far + root, "pkgs/cached": "x", "lib/__pycache__/x.pyc": "x",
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
	dir := transfer(t, listing)
	final := dir.Name()
	for name, want := range map[string]string{
		"bin/tool": "#!" + final + "/bin/perl\n" + root + "2\n", "lib64/libx.so": binary(final), "file": "outside", "far": far + final,
	} {
		if got, err := dir.ReadFile(name); string(got) != want {
			t.Errorf("%s has %.900q (%v), want %.900q", name, got, err, want)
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

func TestRootMayLeadThroughALink(t *testing.T) {
	parent, err := filepath.EvalSymlinks(t.TempDir())
	check(t, err)
	check(t, os.Symlink("real", parent+"/link"))
	for _, recorded := range []string{"real", "link"} {
		write(t, parent+"/real", map[string]string{"bin/tool": parent + "/" + recorded + "/lib"})
		dir := transfer(t, scan(t, parent+"/link"))
		if got, _ := dir.ReadFile("bin/tool"); string(got) != dir.Name()+"/lib" {
			t.Errorf("an environment that was installed as %s has %q", recorded, got)
		}
	}
}

// TestBytecode checks which modules a worker's Python compiles, and that it keeps them outside the environment.
func TestBytecode(t *testing.T) {
	needs.Tools(t, "python3")
	const site = "lib/python3.0/site-packages/"
	root, nodeDir := t.TempDir(), t.TempDir()
	run := func(prefix, modules string) string {
		const program = `import importlib, site, sys
site.addsitedir(sys.argv[1])
sys.addaudithook(lambda event, args: event == "compile" and sys.argv[1] in args[1] and print(end="compiled "))
for name in sys.argv[2].split(): print(importlib.import_module(name).x, end=", ")`
		cmd := exec.Command("python3", "-I", "-c", program, filepath.Join(prefix, site), modules)
		cmd.Env = append(os.Environ(), "MESHNODE_DIR="+nodeDir)
		out, err := cmd.CombinedOutput()
		check(t, err)
		return string(out)
	}
	write(t, root, map[string]string{site + "sent.py": "x = 1", site + "restored.py": "x = 0", site + "unused.py": "x = 3"})
	run(root, "sent restored")
	write(t, root, map[string]string{site + "restored.py": "x = 2"})
	check(t, os.Chtimes(filepath.Join(root, site, "restored.py"), time.Time{}, time.Now().Add(-time.Hour)))

	for _, c := range []struct{ unused, want string }{
		{"x = 3", "1, compiled 2, compiled 3, "}, {"x = 3", "1, 2, 3, "}, {"x = 4", "1, 2, compiled 4, "},
	} {
		write(t, root, map[string]string{site + "unused.py": c.unused})
		if got := run(transfer(t, scan(t, root)).Name(), "sent restored unused"); got != c.want {
			t.Errorf("Python printed %q, want %q", got, c.want)
		}
	}
}
