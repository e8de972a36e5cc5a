package imagecache

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"

	"go.uber.org/goleak"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/feature/environments/envcache"
	"github.com/meshnode/meshnode/internal/feature/images/imagetest"
	"github.com/meshnode/meshnode/internal/feature/images/layer"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fixture is a cache in a temporary directory.
type fixture struct {
	*Cache
	t     testing.TB
	opens atomic.Int32
	// wrap, if set, changes how a blob arrives.
	wrap func(ctx context.Context, blob io.Reader) io.Reader
}

func newFixture(t testing.TB) *fixture {
	nodeDir := filepath.Join(t.TempDir(), "node")
	t.Cleanup(func() { _ = filetree.RemoveAll(nodeDir) }) // otherwise TempDir reports it
	return &fixture{Cache: New(Config{NodeDir: nodeDir}), t: t}
}

func (f *fixture) provide(ctx context.Context, all ...imagetest.Layer) (root string, release func(), err error) {
	var described []api.ImageLayer
	for i, l := range all {
		described = append(described, api.ImageLayer{Size: int64(i), DiffID: l.DiffID}) // the cache ignores sizes
	}
	return f.Provide(ctx, "test:1", described, func(ctx context.Context, l api.ImageLayer) (io.ReadCloser, error) {
		f.opens.Add(1)
		var blob io.Reader = bytes.NewReader(all[l.Size].Blob)
		if f.wrap != nil {
			blob = f.wrap(ctx, blob)
		}
		return io.NopCloser(blob), nil
	})
}

// mustProvide returns the root of an image that is no longer in use.
func (f *fixture) mustProvide(all ...imagetest.Layer) string {
	f.t.Helper()
	root, release, err := f.provide(f.t.Context(), all...)
	if err != nil {
		f.t.Fatal(err)
	}
	release()
	return root
}

func (f *fixture) packages() []envcache.Package {
	f.t.Helper()
	packages, err := f.entries.List()
	if err != nil {
		f.t.Fatal(err)
	}
	return packages
}

// list returns the listed entries and the garbage.
func (f *fixture) list() string {
	words, _ := filepath.Glob(filepath.Join(f.cfg.NodeDir, "envs", "*.partial")) // the pattern is valid
	for _, p := range f.packages() {
		words = append(words, p.Name+" "+p.Version)
	}
	return strings.Join(words, ", ")
}

func TestLayersAreUnpackedOnceAndShared(t *testing.T) {
	f := newFixture(t)
	base, more := archive(dir("closed", 0), file("closed/a", ""), file("big", strings.Repeat("x", 1<<20))), archive(file("more", "1"))
	var tasks sync.WaitGroup
	for range 8 {
		tasks.Go(func() {
			_, release, err := f.provide(t.Context(), base)
			if err != nil {
				t.Error(err)
				return
			}
			release()
		})
	}
	tasks.Wait()
	first := f.mustProvide(base)
	second, release, err := f.provide(t.Context(), base, more)
	if n := f.opens.Load(); err != nil || n != 2 {
		t.Fatalf("two layers were opened %d times: %v", n, err)
	}
	a, _ := os.Stat(filepath.Join(first, "big"))
	b, _ := os.Stat(filepath.Join(second, "big"))
	if size, _ := f.entries.Size(); !os.SameFile(a, b) || size>>20 != 1 {
		t.Errorf("the images do not share their file: the cache has %d bytes", size)
	}

	packages := f.packages()
	slices.SortFunc(packages, func(a, b envcache.Package) int { return len(a.Layers) - len(b.Layers) })
	if len(packages) != 2 || packages[0].Bytes < 1<<20 || !packages[0].Matches("test:1") {
		t.Fatalf("the cache lists %+v, want two images with the sizes of their layers", packages)
	}
	if _, err := f.entries.RemoveWithLayers(packages[1]); !errors.Is(err, envcache.ErrInUse) {
		t.Errorf("removing an image in use returned %v", err)
	}
	release()
	if freed, err := f.entries.RemoveWithLayers(packages[0]); err != nil || freed >= 1<<20 {
		t.Errorf("removing the first image freed %d bytes, although the second has its layer: %v", freed, err)
	}
	if freed, err := f.entries.RemoveWithLayers(packages[1]); err != nil || freed < 1<<20 || f.list() != "" {
		t.Errorf("removing the last image freed %d bytes, and left %q: %v", freed, f.list(), err)
	}
}

func TestInterruptedLayerLeavesNothing(t *testing.T) {
	f, l := newFixture(t), archive(file("a", strings.Repeat("x", 5000)), file("b", "1"))
	for _, l := range []imagetest.Layer{l, l.Gzip(), l.Zstd()} {
		f.wrap = func(_ context.Context, blob io.Reader) io.Reader {
			return io.MultiReader(io.LimitReader(blob, int64(len(l.Blob)/2)), iotest.ErrReader(os.ErrDeadlineExceeded))
		}
		_, _, err := f.provide(t.Context(), l)
		if !errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, layer.ErrInvalid) || f.list() != "" {
			t.Errorf("a failed transfer returned %v, and left %q", err, f.list())
		}
	}
	f.wrap = nil
	forged := imagetest.Layer{Blob: archive(file("b", "forged")).Blob, DiffID: l.DiffID}
	if _, _, err := f.provide(t.Context(), forged); !errors.Is(err, layer.ErrInvalid) || f.list() != "" {
		t.Errorf("a forged layer returned %v, and left %q", err, f.list())
	}
	// A node that is killed leaves its partial directory.
	killed := filepath.Join(f.cfg.NodeDir, "envs", keyOf(envcache.LayerName, l.DiffID)+".partial", "new", layer.ObjectsDir)
	if err := errors.Join(os.MkdirAll(killed, 0o700), os.WriteFile(filepath.Join(killed, "2"), []byte("stale"), 0o600)); err != nil {
		t.Fatal(err)
	}
	if got, _ := os.ReadFile(filepath.Join(f.mustProvide(l), "b")); string(got) != "1" || f.list() != "image test:1" {
		t.Errorf("the file has %q, and the cache %q", got, f.list())
	}
}

func TestCanceledTaskLeavesTheLayerToAnother(t *testing.T) {
	f, l, stalled := newFixture(t), archive(file("a", "1")), make(chan struct{})
	f.wrap = func(ctx context.Context, blob io.Reader) io.Reader {
		if f.opens.Load() > 1 {
			return blob
		}
		close(stalled)
		return stream.Func(func([]byte) (int, error) {
			<-ctx.Done()
			return 0, ctx.Err()
		})
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	first := make(chan error)
	go func() {
		_, _, err := f.provide(ctx, l)
		first <- err
	}()
	<-stalled
	impatient, giveUp := context.WithCancel(t.Context())
	giveUp()
	if _, _, err := f.provide(impatient, l); !errors.Is(err, context.Canceled) {
		t.Errorf("a canceled wait returned %v", err)
	}
	go cancel()
	f.mustProvide(l)
	if err := <-first; !errors.Is(err, context.Canceled) {
		t.Errorf("the canceled task got %v", err)
	}
}

func TestImageIsEvictedBeforeItsLayers(t *testing.T) {
	f := newFixture(t)
	for range 2 { // when it is installed, and when it is used
		tree, err := os.Stat(filepath.Dir(f.mustProvide(archive(file("a", "1")))))
		if err != nil {
			t.Fatal(err)
		}
		l, err := os.Stat(filepath.Join(f.cfg.NodeDir, "envs", f.packages()[0].Layers[0]))
		if err != nil || !l.ModTime().After(tree.ModTime()) {
			t.Errorf("the layer does not count as used after its image: %v", err)
		}
	}
}

// BenchmarkCachedImage measures what an image of 20 layers adds to the start of a command.
func BenchmarkCachedImage(b *testing.B) {
	f := newFixture(b)
	var all layers
	for i := range 20 {
		all = append(all, archive(file("a", strings.Repeat("x", i))))
	}
	f.mustProvide(all...)
	for b.Loop() {
		f.mustProvide(all...)
	}
}
