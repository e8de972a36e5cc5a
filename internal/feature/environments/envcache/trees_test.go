package envcache

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/environments/envspec"
	"github.com/meshnode/meshnode/internal/feature/environments/relocate"
	"github.com/meshnode/meshnode/protocol"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// worker is a node's cache, with a mesh in memory.
type worker struct {
	*Trees
	t      *testing.T
	mesh   *dagtest.Memory
	reads  atomic.Int64 // of contents
	budget atomic.Int64 // of the reads that succeed
	links  atomic.Int64 // that were asked of the store
}

func newWorker(t *testing.T) *worker {
	w := &worker{t: t, mesh: dagtest.NewMemory()}
	w.budget.Store(1 << 30)
	w.start(t.TempDir())
	return w
}

func (w *worker) start(dir string) {
	link := func(context.Context, fileset.Entry, string, func([]protocol.CID) error) error {
		w.links.Add(1)
		return errors.ErrUnsupported
	}
	w.Trees = NewTrees(dir, func(context.Context, []protocol.CID) (fileset.Source, func()) {
		return fileset.Source{Get: w, Prefetch: func([]protocol.CID) {}, Link: link}, func() {}
	})
}

func (w *worker) Get(ctx context.Context, c protocol.CID) ([]byte, error) {
	if c.Codec() == protocol.CodecRaw {
		w.reads.Add(1)
	}
	if w.budget.Add(-1) < 0 {
		return nil, dag.ErrNotFound
	}
	return w.mesh.Get(ctx, c)
}

func (w *worker) set(files map[string]string) []protocol.CID {
	set := fileset.Builder{Put: w.mesh}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		f := shellcmd.File{Name: name, Size: int64(len(files[name])), Attrs: shellcmd.NewAttrs(0o644, disk.SharedTime)}
		_, err := set.Add(w.t.Context(), f, strings.NewReader(files[name]))
		must(w.t, err)
	}
	root, err := set.Finish(w.t.Context())
	must(w.t, err)
	return []protocol.CID{root}
}

func (w *worker) try(sandbox string, r Recipe) (*Tree, error) {
	return w.Provide(w.t.Context(), sandbox, r, func(int64, int64) {})
}

// use provides a tree, and fails unless that has exactly the given files.
func (w *worker) use(sandbox string, files map[string]string) *Tree {
	w.t.Helper()
	tree, err := w.try(sandbox, Recipe{Plain: w.set(files)})
	must(w.t, err)
	w.t.Cleanup(tree.Close)
	if got := filesIn(tree.Dir); !maps.Equal(got, files) {
		w.t.Fatalf("the tree has %q, want %q", got, files)
	}
	return tree
}

// filesIn marks a link with an arrow, and a file that has another mode with that.
func filesIn(dir string) map[string]string {
	files := map[string]string{}
	_ = filepath.Walk(dir, func(path string, info fs.FileInfo, _ error) error {
		name, _ := filepath.Rel(dir, path)
		if target, err := os.Readlink(path); err == nil {
			files[name] = "-> " + target
		} else if text, err := os.ReadFile(path); err == nil {
			files[name] = string(text) + strings.TrimPrefix(info.Mode().String(), "-rw-r--r--")
		}
		return nil
	})
	return files
}

// harms are what a task or a power failure may do to a file.
var harms = map[string]func(path string) error{
	"edit with the same size and time": func(path string) error {
		return errors.Join(os.WriteFile(path, []byte("SHARED"), 0), os.Chtimes(path, disk.SharedTime, disk.SharedTime))
	},
	"shorten":     func(path string) error { return os.Truncate(path, 2) },
	"remove":      os.Remove,
	"change mode": func(path string) error { return os.Chmod(path, 0o600) },
	"add a file":  func(path string) error { return os.WriteFile(path+".pth", nil, 0o644) },
	"link":        func(path string) error { return errors.Join(os.Remove(path), os.Symlink("../a", path)) },
	"lose the description": func(path string) error {
		return errors.Join(os.Truncate(path, 0), os.Truncate(filepath.Join(path, "../../../package.json"), 0))
	},
}

func TestHarmNeverReachesALaterTask(t *testing.T) {
	first := map[string]string{"lib/file": "shared", "a": "1", "empty": ""}
	second := map[string]string{"lib/file": "shared", "b": "2"}
	third := map[string]string{"lib/file": "shared", "c": "3"}
	for name, harm := range harms {
		for _, by := range []string{"a running task", "an ended task", "a power failure"} {
			t.Run(name+" by "+by, func(t *testing.T) {
				t.Parallel()
				w, sandbox := newWorker(t), ""
				if by == "a power failure" {
					sandbox = "ann"
				}
				w.use(sandbox, second).Close()
				harmed := w.use(sandbox, first)
				must(t, harm(filepath.Join(harmed.Dir, "lib/file")))
				left := filesIn(harmed.Dir)
				if by != "a running task" {
					harmed.Close()
				}
				if by == "a power failure" {
					w.start(w.cache.nodeDir)
				}

				for _, files := range []map[string]string{third, first, second} {
					w.use(sandbox, files)
				}
				if got := filesIn(harmed.Dir); by == "a running task" && !maps.Equal(got, left) {
					t.Errorf("the task's files changed from %q to %q", left, got)
				}
			})
		}
	}
}

func TestEachFileIsFetchedAndCountedOnce(t *testing.T) {
	w, large := newWorker(t), strings.Repeat("x", 10_000)
	older, newer := map[string]string{"lib": large}, map[string]string{"lib": large, "new": "four"}
	var tasks sync.WaitGroup
	for range 4 {
		tasks.Go(func() { w.use("ann", older).Close() })
	}
	tasks.Wait()
	w.use("bob", newer).Close()
	w.start(w.cache.nodeDir)
	w.use("ann", older).Close()
	if size, err := w.cache.Size(); size != 10_004 || w.reads.Load() != 2 {
		t.Errorf("the cache has %d bytes (%v) after %d reads", size, err, w.reads.Load())
	}

	for _, c := range []struct{ share, left int64 }{{5002, 10_004}, {5001, 10_000}, {0, 0}} {
		must(t, w.cache.trimTo(c.share))
		if size, _ := w.cache.Size(); size != c.left {
			t.Errorf("with %d bytes for each tenant, %d are left, want %d", c.share, size, c.left)
		}
	}
	if left := filesIn(w.cache.nodeDir); len(left) > 0 {
		t.Errorf("an empty cache has %q", slices.Collect(maps.Keys(left)))
	}
}

func TestUnconfinedTasksShareNothingWithTheStore(t *testing.T) {
	w, files := newWorker(t), map[string]string{"lib": strings.Repeat("x", 10_000)}
	confined, unconfined := w.use("ann", files), w.use("", files)
	must(t, os.Truncate(unconfined.Dir+"/lib", 0))
	if !maps.Equal(filesIn(confined.Dir), files) || w.links.Load() != 1 {
		t.Errorf("the trees share a file, or the store was asked for %d links instead of 1", w.links.Load())
	}
}

func TestInterruptedTreeLeavesNothing(t *testing.T) {
	w, files := newWorker(t), map[string]string{"a/b": "1", "c": "2", "d": "3"}
	for budget := int64(0); ; budget++ {
		w.budget.Store(budget)
		if tree, err := w.try("", Recipe{Plain: w.set(files)}); err == nil {
			tree.Close()
			break
		}
		if left := filesIn(w.cache.nodeDir); len(left) > 0 || budget > 100 {
			t.Fatalf("a failure after %d blocks left %q", budget, left)
		}
	}
	w.use("", files)
}

func TestNewBytecodeIsNoDamage(t *testing.T) {
	w := newWorker(t)
	r := Recipe{Alias: "key", Plain: w.set(map[string]string{"a.py": "x = 1"})}
	if _, err := w.try("", Recipe{Alias: r.Alias}); !errors.Is(err, api.ErrNotFound) {
		t.Fatalf("looking for a missing tree returned %v", err)
	}
	tree, err := w.try("", r)
	must(t, err)
	tree.Close()
	must(t, errors.Join(os.Mkdir(tree.Dir+"/__pycache__", 0o755), os.WriteFile(tree.Dir+"/__pycache__/a.pyc", nil, 0o644)))
	tree, err = w.try("", Recipe{Alias: r.Alias})
	must(t, err)
	tree.Close()
	if got := filesIn(tree.Dir); len(got) != 1 {
		t.Errorf("the next task finds %q", got)
	}
}

func TestWriteThroughAMappingReachesNoLaterTask(t *testing.T) {
	w, files := newWorker(t), map[string]string{"data": "right"}
	f, err := os.OpenFile(w.use("", files).Dir+"/data", os.O_RDWR, 0)
	must(t, err)
	defer f.Close()
	page, err := syscall.Mmap(int(f.Fd()), 0, 5, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	must(t, err)
	for _, text := range []string{"right", "wrong"} {
		copy(page, text)
		w.use("", files)
	}
	must(t, syscall.Munmap(page))
}

func TestVirtualEnvironment(t *testing.T) {
	w := newWorker(t)
	v := &envspec.Virtual{Probe: envspec.Probe{Version: "3.12"}, Tree: envspec.Tree{
		Packages: w.set(map[string]string{"app/lib/app.py": "/old", "app/bin/tool": "generated", "core/lib/core.so": "x"}),
		Installation: w.set(map[string]string{
			relocate.ManifestName: "/old\nscript\nbin/alias\n", "bin/tool": "pip's", "bin/python/x": "under a link",
			"bin/script": "#!/usr/bin/python3 -u\n/old/etc", "bin/native": "\x7fELF",
			"lib/conf.py": "/old", "lib/__pycache__/conf.cpython-312.pyc": "/old",
		}),
	}}
	tree, err := w.try("", VirtualRecipe(v, envspec.Answer{Executable: "/opt/python", Omit: []string{"core"}, Foreign: true}))
	must(t, err)
	defer tree.Close()

	got := filesIn(tree.Dir)
	for name, want := range map[string]string{
		"lib/app.py": "/old", "lib/conf.py": tree.Dir, "bin/tool": "generated", "bin/python": "-> /opt/python", "bin/alias": "-> script",
		"bin/script": "#!" + tree.Dir + "/bin/python -u\n" + tree.Dir + "/etc",
		"bin/native": "", "lib/core.so": "", "lib/__pycache__/conf.cpython-312.pyc": "",
	} {
		if got[name] != want {
			t.Errorf("%s has %q, want %q", name, got[name], want)
		}
	}
	if !slices.Equal(tree.Foreign, []string{"bin/native"}) {
		t.Errorf("left out %q", tree.Foreign)
	}
}

// A node may have only the other build of the submitter's version of Python.
func TestEitherBuildFindsThePackages(t *testing.T) {
	libraries := map[bool]string{false: "lib/python3.14", true: "lib/python3.14t"}
	for submitter, written := range libraries {
		for node, searched := range libraries {
			w := newWorker(t)
			v := &envspec.Virtual{Probe: envspec.Probe{Version: "3.14", FreeThreaded: submitter}, Tree: envspec.Tree{
				Packages:     w.set(map[string]string{"app/" + written + "/site-packages/app.py": "x"}),
				Installation: w.set(map[string]string{relocate.ManifestName: "/old\n", "bin/script": "#!/old/bin/python3.14t\n"}),
			}}
			tree, err := w.try("", VirtualRecipe(v, envspec.Answer{Executable: "/opt/python", FreeThreaded: node}))
			must(t, err)
			for _, name := range []string{"app.py", "zz-node.pth", "00-meshnode.pth"} {
				if _, err := os.Stat(filepath.Join(tree.Dir, searched, "site-packages", name)); err != nil {
					t.Errorf("with the packages in %s: %v", written, err)
				}
			}
			if got, want := filesIn(tree.Dir)["bin/script"], "#!"+tree.Dir+"/bin/python\n"; got != want {
				t.Errorf("the script has %q, want %q", got, want)
			}
			tree.Close()
		}
	}
}

func TestLinksStayInside(t *testing.T) {
	w, outside := newWorker(t), t.TempDir()
	for _, links := range []string{"../../x\nbin/x\n", "/etc\nbin/x\n", "x\n../x\n", "x\nbin/python/x\n"} {
		v := &envspec.Virtual{Tree: envspec.Tree{Installation: w.set(map[string]string{relocate.ManifestName: "\n" + links})}}
		if _, err := w.try("ann", VirtualRecipe(v, envspec.Answer{Executable: outside})); err == nil || len(filesIn(outside)) > 0 {
			t.Errorf("the link %q was accepted", links)
		}
	}
}

func FuzzDescriptions(f *testing.F) {
	f.Add("/old\n../lib/x\nbin/x\n")
	f.Add(`{"virtual": {"probe": {"version": "3.12"}}}`)
	f.Add(`{"virtual": {"probe": {"version": "3/../../.."}}}`)
	f.Fuzz(func(t *testing.T, text string) {
		var links []relocate.Link
		if m, err := relocate.ParseManifest(text); err == nil {
			links = m.Links
		}
		if job, err := envspec.Decode([]byte(text)); err == nil && job.Virtual != nil {
			links = VirtualRecipe(job.Virtual, envspec.Answer{}).Links
		}
		for _, l := range links {
			if !filepath.IsLocal(l.Name) {
				t.Errorf("accepted the link %q", l.Name)
			}
		}
	})
}
