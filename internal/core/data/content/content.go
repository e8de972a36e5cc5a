// Package content implements what users do with content by its CID: add, read, pin, and exchange it
// as CAR files or with IPFS nodes. It also stores the content of the shared tree.
//
// All methods are safe for concurrent use.
package content

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/data/credfile"
	"github.com/meshnode/meshnode/internal/core/data/pins"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// Entries is the replicated store of pins.
type Entries interface {
	Read(ctx context.Context, name protocol.EntryName) (*protocol.Entry, error)
	Put(ctx context.Context, name protocol.EntryName, value []byte) (*protocol.Entry, error)
	Change(ctx context.Context, name protocol.EntryName, change scheduler.Change) (*protocol.Entry, error)
	List(ctx context.Context, space protocol.Space, prefix string) (map[string]*protocol.Entry, error)
}

// Pending is the queue of local writes that still need their copies; see repair.Pending.
type Pending interface {
	Add(pin pins.Pin, size int64, release func())
	Pinned(pins.Pin)
	Unpinned(pins.Pin)
}

// Config holds the dependencies of a Service. Every field but SpreadAbove is required.
type Config struct {
	Cluster  *cluster.Cluster
	Store    *storage.Store
	Replicas *replica.Service
	Entries  Entries
	Pending  Pending
	Group    *lifetime.Group
	Logger   *slog.Logger
	// SpreadAbove is the size above which content is spread even if it fits whole, or 0.
	SpreadAbove int64
}

// Service adds, reads and pins content.
type Service struct {
	cluster  *cluster.Cluster
	store    *storage.Store
	replicas *replica.Service
	entries  Entries
	pending  Pending
	group    *lifetime.Group
	log      *slog.Logger

	spreadAbove int64
}

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{cfg.Cluster, cfg.Store, cfg.Replicas, cfg.Entries, cfg.Pending, cfg.Group, cfg.Logger, cfg.SpreadAbove}
}

// Add imports a local file or directory, replicates it, and pins it. If it has left out credentials, it returns both
// what it has stored and api.ErrInput.
func (s *Service) Add(ctx context.Context, path string, o api.PinOptions, progress api.Progress) (api.Added, error) {
	if err := s.group.Err(); err != nil {
		return api.Added{}, err
	}
	withheld, err := credfile.Below(ctx, path)
	if err != nil {
		return api.Added{}, err
	}
	added, err := s.add(ctx, path, credfile.Paths(withheld), o, progress)
	if err == nil && len(withheld) > 0 {
		err = cause.Reword(api.ErrInput, fmt.Sprintf("left out what every member could read: %s; the rest is stored as %s. "+
			"To share such an entry, add it by its own name", credfile.List(withheld), added.CID))
	}
	return added, err
}

func (s *Service) add(ctx context.Context, path string, omit []string, o api.PinOptions, progress api.Progress) (_ api.Added, err error) {
	pin, err := s.newPin(o)
	if err != nil {
		return api.Added{}, err
	}
	u := s.NewUpload(pin.Copies, o.Spread)
	defer func() { u.Close(err) }()
	u.Verify = true
	u.Skipped = new(atomic.Bool)
	var imported storage.Imported
	if err = RefuseKeys(ctx, path); err == nil {
		imported, err = u.Import(ctx, path, LocalSize(ctx, path), WithoutTotal(progress), omit...)
	}
	if errors.Is(err, syscall.EINVAL) { // the path is malformed
		err = fmt.Errorf("%w: %w", api.ErrInput, err)
	}
	if err != nil {
		return api.Added{}, err
	}
	pin.CID = imported.Root
	copies, stored, err := s.publish(ctx, u, pin)
	if err != nil {
		return api.Added{}, err
	}
	added := api.Added{CID: pin.CID, Bytes: imported.Bytes, Files: imported.Files, Copies: copies, LinksLeft: imported.LinksLeft, Until: stored.Until}
	added.OnlyPortable = u.Skipped.Load()
	if !u.Spread() {
		added.CopiesWanted = min(pin.Copies, len(s.cluster.Storing()))
		return added, nil
	}
	added.Segments, err = s.replicas.FindSegments(ctx, pin.CID, pin.Copies)
	return added, err
}

// keep is like publish for a local DAG, with the default number of copies.
func (s *Service) keep(ctx context.Context, root protocol.CID, until time.Time) (copies int, pin api.Pin, err error) {
	defer s.store.Guard([]protocol.CID{root})()
	u := s.NewUpload(protocol.DefaultCopies, false)
	defer func() { u.Close(err) }()
	u.Adopt(ctx, root)
	return s.publish(ctx, u, pins.Pin{CID: root, Copies: protocol.DefaultCopies, Until: until})
}

// publish places and pins the content of an upload, and starts an offsite copy if it is whole. It
// returns the number of whole copies.
func (s *Service) publish(ctx context.Context, u *Upload, p pins.Pin) (copies int, pin api.Pin, err error) {
	if copies, err = u.Place(ctx, p.CID); err != nil {
		return 0, api.Pin{}, fmt.Errorf("copying %s to other nodes: %w", p.CID, err)
	}
	p.Spread = u.Spread()
	if pin, err = s.writePin(ctx, p); err != nil {
		return 0, api.Pin{}, err
	}
	if p.Spread {
		return len(s.replicas.HoldersOf(ctx, p.CID)), pin, nil
	}
	s.replicas.Offsite(p.CID)
	return copies, pin, nil
}

// Cat writes a file to w. It fails with api.ErrNotFound, and with api.ErrInput for a directory.
func (s *Service) Cat(ctx context.Context, c protocol.CID, w io.Writer) error {
	get, stat, err := s.stat(ctx, c)
	if err != nil {
		return err
	}
	if stat.Dir {
		return cause.Mark(fmt.Errorf("%w: %s is a folder; fetch it with get", api.ErrInput, c), cause.ErrDirectoryCID)
	}
	file, err := storage.NewFile(ctx, get, c)
	if err == nil {
		_, err = file.WriteTo(w)
	}
	return replica.NotFound(c, err)
}

// Size returns the size of a file, or of all files in a directory. It fails with api.ErrNotFound.
func (s *Service) Size(ctx context.Context, c protocol.CID) (int64, error) {
	_, stat, err := s.stat(ctx, c)
	return stat.Size, err
}

func (s *Service) stat(ctx context.Context, c protocol.CID) (storage.Getter, storage.Info, error) {
	if err := replica.CheckCID(c); err != nil {
		return nil, storage.Info{}, err
	}
	get := s.replicas.Reader(ctx, c)
	stat, err := storage.Stat(ctx, get, c)
	return get, stat, replica.NotFound(c, err)
}

// Get writes a file or directory to a local path that must not exist. It fails with api.ErrNotFound.
func (s *Service) Get(ctx context.Context, c protocol.CID, path string, progress api.Progress) error {
	if err := replica.CheckCID(c); err != nil {
		return err
	}
	get := s.replicas.Reader(ctx, c)
	report := func(int64) {}
	if progress != nil {
		stat, err := storage.Stat(ctx, get, c)
		if err != nil {
			return replica.NotFound(c, err)
		}
		report = func(done int64) { progress(done, stat.Size) }
	}
	return replica.NotFound(c, storage.Export(ctx, get, c, path, report))
}

// Lend stores the data from r on this node only, until release is called or the node stops. It
// fails with storage.ErrFull, and with api.ErrInput if r fails.
func (s *Service) Lend(ctx context.Context, r io.Reader) (c protocol.CID, release func(), err error) {
	if err := s.group.Err(); err != nil {
		return "", nil, err
	}
	hold := s.store.Hold()
	var readErr error // to tell it apart from the errors of the store
	c, _, err = storage.Write(ctx, hold, stream.MapError(r.Read, func(err error) error {
		readErr = err
		return err
	}))
	switch {
	case err == nil:
		return c, hold.Release, nil
	case readErr != nil:
		err = fmt.Errorf("%w: reading the data to lend: %w", api.ErrInput, readErr)
	}
	hold.Release()
	return "", nil, err
}
