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
	"syscall"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cause"
	"github.com/meshnode/meshnode/internal/data/pins"
	"github.com/meshnode/meshnode/internal/data/replica"
	"github.com/meshnode/meshnode/internal/lifetime"
	"github.com/meshnode/meshnode/internal/net/cluster"
	"github.com/meshnode/meshnode/internal/stream"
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

// Config holds the dependencies of a Service. Every field is required.
type Config struct {
	Cluster  *cluster.Cluster
	Store    *storage.Store
	Replicas *replica.Service
	Entries  Entries
	Pending  Pending
	Group    *lifetime.Group
	Logger   *slog.Logger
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
}

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{cfg.Cluster, cfg.Store, cfg.Replicas, cfg.Entries, cfg.Pending, cfg.Group, cfg.Logger}
}

// Add imports a local file or folder, replicates it, and pins it for keep, or indefinitely if keep
// is 0.
func (s *Service) Add(ctx context.Context, path string, keep time.Duration, progress api.Progress) (api.Added, error) {
	if err := s.group.Err(); err != nil {
		return api.Added{}, err
	}
	until, err := s.pinEnd(keep)
	if err != nil {
		return api.Added{}, err
	}
	hold := s.store.Hold()
	defer hold.Release()
	imported, err := s.Import(ctx, hold, path, progress)
	if errors.Is(err, syscall.EINVAL) { // the path is malformed
		err = fmt.Errorf("%w: %w", api.ErrInput, err)
	}
	if err != nil {
		return api.Added{}, err
	}
	copies, pin, err := s.keep(ctx, imported.Root, until)
	if err != nil {
		return api.Added{}, err
	}
	return api.Added{
		CID: imported.Root, Bytes: imported.Bytes, Files: imported.Files, LinksLeft: imported.LinksLeft, Until: pin.Until,
		Copies: copies, CopiesWanted: min(protocol.DefaultCopies, len(s.cluster.Storing())),
	}, nil
}

// keep replicates and pins a local DAG, and starts an offsite copy.
func (s *Service) keep(ctx context.Context, root protocol.CID, until time.Time) (copies int, pin api.Pin, err error) {
	roots := []protocol.CID{root}
	defer s.store.Guard(roots)()
	if copies, err = s.replicas.PlacePinned(ctx, roots, protocol.DefaultCopies); err != nil {
		return 0, api.Pin{}, fmt.Errorf("copying %s to other nodes: %w", root, err)
	}
	if pin, err = s.writePin(ctx, pins.Pin{CID: root, Copies: protocol.DefaultCopies, Until: until}); err != nil {
		return 0, api.Pin{}, err
	}
	s.replicas.Offsite(root)
	return copies, pin, nil
}

// Cat writes a file to w. It fails with api.ErrNotFound, and with api.ErrInput for a folder.
func (s *Service) Cat(ctx context.Context, c protocol.CID, w io.Writer) error {
	get, stat, err := s.stat(ctx, c)
	if err != nil {
		return err
	}
	if stat.Dir {
		return cause.Mark(fmt.Errorf("%w: %s is a folder; fetch it with get", api.ErrInput, c), cause.ErrFolderCID)
	}
	file, err := storage.NewFile(ctx, get, c)
	if err == nil {
		_, err = file.WriteTo(w)
	}
	return replica.NotFound(c, err)
}

// Size returns the size of a file, or of all files in a folder. It fails with api.ErrNotFound.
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

// Get writes a file or folder to a local path that must not exist. It fails with api.ErrNotFound.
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
