// Package imagecache provides the root directories of container images from a node's cache, and unpacks
// those that it lacks.
//
// The key of a layer is the digest of its archive, which is verified before the entry appears. The key
// of an image is the list of its layers. All submitters can therefore share the entries. A Cache is safe
// for concurrent use, also beside other processes.
package imagecache

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/feature/environments/envcache"
	"github.com/meshnode/meshnode/internal/feature/images/flatten"
	"github.com/meshnode/meshnode/internal/feature/images/layer"
)

const (
	// format is part of every key. It must change with the layout of entries, or the rules of unpacking.
	format = 1
	// rootName is the directory in an image's entry that has its tree.
	rootName = "root"
	// parallelLayers limits the layers that one call unpacks at once. Each keeps up to two cores busy.
	parallelLayers = 4
	// reserveStep is how many bytes a layer may write between two looks at the free space.
	reserveStep = 4 << 20
	// flushDelay lets the kernel write most of a new image by itself, so that the flush is cheap.
	flushDelay = 40 * time.Second
)

// Config configures a Cache.
type Config struct {
	NodeDir string
	// Group runs the flushes of new images. If it is nil, they are unpacked again after a reboot.
	Group  *lifetime.Group
	Limits layer.Limits
}

// Cache is the part of a node's cache that holds images.
type Cache struct {
	cfg     Config
	entries envcache.Cache
	// installing has a lock for each key. Unlike the wait for an entry's own lock, a wait for it can be canceled.
	installing lifetime.Locks[string]
	flushing   sync.Map // has the keys of the images that wait for their flush
}

// New returns a Cache. It does not access the disk.
func New(cfg Config) *Cache { return &Cache{cfg: cfg, entries: envcache.In(cfg.NodeDir)} }

// OpenFunc opens a layer that the cache lacks. Reads must return promptly once ctx is done.
type OpenFunc func(ctx context.Context, l api.ImageLayer) (io.ReadCloser, error)

// Provide returns the absolute path of an image's root directory, which stays until release is called, and
// must not be modified. The reference only labels new entries. Provide fails with layer.ErrInvalid, or
// with the error of ctx, a layer's reader or the disk.
func (c *Cache) Provide(ctx context.Context, reference string, layers []api.ImageLayer, open OpenFunc) (root string, release func(), err error) {
	r := &request{Cache: c, reference: reference, layers: layers, open: open, held: map[string]*envcache.Held{}}
	tree, err := r.acquire(ctx)
	if err == nil {
		root, err = filepath.Abs(filepath.Join(tree.Dir, rootName))
	}
	if r.installed {
		_ = c.entries.Trim() // the cache may exceed its limit until the next installation
	}
	if err != nil {
		r.release()
		return "", nil, err
	}
	if !tree.IsFlushed() {
		c.flushLater(r.key, r.distinctKeys())
	}
	return root, sync.OnceFunc(r.release), nil
}

// flushLater flushes an image and its layers in the background. If that fails, the next use tries again.
func (c *Cache) flushLater(image string, layers []string) {
	if c.cfg.Group == nil {
		return
	}
	if _, waiting := c.flushing.LoadOrStore(image, true); waiting {
		return
	}
	c.cfg.Group.Run(func(ctx context.Context) {
		defer c.flushing.Delete(image)
		if lifetime.Sleep(ctx, flushDelay) {
			_ = c.entries.Flush(append(layers, image))
		}
	})
}

func keyOf(kind string, parts ...string) string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%s %d %s", kind, format, strings.Join(parts, " "))))
}

// request is one call of Provide.
type request struct {
	*Cache
	reference string
	layers    []api.ImageLayer
	open      OpenFunc

	keys []string // of the layers
	key  string   // of the image

	mu        sync.Mutex                // guards the rest while layers are being installed
	held      map[string]*envcache.Held // by key
	installed bool
}

// acquire locks the layers and then the image, and installs what is missing.
func (r *request) acquire(ctx context.Context) (tree *envcache.Held, err error) {
	var missing []int
	for i, l := range r.layers { // lock the cached layers first, so that making space spares them
		key := keyOf(envcache.LayerName, l.DiffID)
		if !slices.Contains(r.keys, key) && r.use(key) == nil {
			missing = append(missing, i)
		}
		r.keys = append(r.keys, key)
	}
	r.key = keyOf(envcache.ImageName, r.keys...)
	if len(missing) > 0 {
		if err := r.installLayers(ctx, missing); err != nil {
			return nil, err
		}
	}
	if tree = r.use(r.key); tree == nil {
		if tree, err = r.installTree(ctx); err != nil {
			return nil, err
		}
	}
	for _, key := range r.keys { // see package envcache
		r.held[key].Touch()
	}
	return tree, nil
}

func (r *request) use(key string) *envcache.Held {
	held := r.entries.Use(key)
	if held != nil {
		r.held[key] = held
	}
	return held
}

// release unlocks the image before its layers.
func (r *request) release() {
	for _, key := range append([]string{r.key}, r.distinctKeys()...) {
		if held := r.held[key]; held != nil {
			held.Close()
		}
	}
}

func (r *request) distinctKeys() []string {
	return slices.Compact(slices.Sorted(slices.Values(r.keys)))
}

func (r *request) installLayers(ctx context.Context, indexes []int) error {
	budget := layer.NewBudget(r.cfg.Limits) // it only stops early what flatten.Build would refuse
	return fanout.Do(ctx, parallelLayers, indexes, func(ctx context.Context, i int) error {
		p := envcache.Package{Name: envcache.LayerName, Version: r.reference, Digest: r.keys[i]}
		_, err := r.install(ctx, p, func(dir string) (int64, error) { return r.unpack(ctx, r.layers[i], dir, budget) })
		if err != nil {
			return fmt.Errorf("layer %d: %w", i+1, err)
		}
		return nil
	})
}

func (r *request) unpack(ctx context.Context, l api.ImageLayer, dir string, budget *layer.Budget) (int64, error) {
	blob, err := r.open(ctx, l)
	if err != nil {
		return 0, err
	}
	defer blob.Close()
	var reserved int64 // and not yet written
	reserve := func(bytes int64) error {
		if reserved -= bytes; reserved >= 0 {
			return nil
		}
		reserved = reserveStep
		return r.entries.MakeSpace(bytes + reserveStep)
	}
	return layer.Unpack(ctx, blob, dir, layer.Options{DiffID: l.DiffID, Budget: budget, Reserve: reserve})
}

func (r *request) installTree(ctx context.Context) (*envcache.Held, error) {
	var dirs []string
	for _, key := range r.keys {
		dirs = append(dirs, r.held[key].Dir)
	}
	p := envcache.Package{Name: envcache.ImageName, Version: r.reference, Digest: r.key, Layers: r.distinctKeys()}
	return r.install(ctx, p, func(dir string) (int64, error) {
		return flatten.Build(ctx, dirs, filepath.Join(dir, rootName), r.cfg.Limits)
	})
}

// install waits for any other request that is installing an entry, and calls fill if it is still missing.
func (r *request) install(ctx context.Context, p envcache.Package, fill func(dir string) (int64, error)) (*envcache.Held, error) {
	unlock, err := r.installing.Hold(ctx, p.Digest)
	if err != nil {
		return nil, err
	}
	defer unlock()
	held, err := r.entries.Install(p, fill)
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.held[p.Digest] = held
	r.installed = true
	return held, nil
}
