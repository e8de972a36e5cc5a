package ipfs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/content"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// maxIPFSSources bounds the addresses in one fetch.
const maxIPFSSources = 16

// Bridge exchanges content with the nodes of a private IPFS network. Until Join is called, its
// methods fail with api.ErrNoIPFS.
type Bridge struct {
	Store    *storage.Store
	Replicas *replica.Service
	Content  *content.Service
	Logger   *slog.Logger

	host atomic.Pointer[Host]
}

// Join starts a host in the network of cfg.SwarmKey. It fills in the fields that give the host
// access to content.
func (b *Bridge) Join(cfg Config) error {
	cfg.Meta = b.Store
	cfg.Logger = b.Logger
	cfg.Open = func(ctx context.Context, root protocol.CID) storage.Getter { return b.Replicas.Reader(ctx, root) }
	h, err := Start(cfg)
	if err == nil {
		b.host.Store(h)
	}
	return err
}

// Close stops the host, if there is one.
func (b *Bridge) Close() error {
	if h := b.host.Load(); h != nil {
		return h.Close()
	}
	return nil
}

func (b *Bridge) joined() (*Host, error) {
	if h := b.host.Load(); h != nil {
		return h, nil
	}
	return nil, api.ErrNoIPFS
}

// Status describes the host.
func (b *Bridge) Status() (api.IPFSStatus, error) {
	h, err := b.joined()
	if err != nil {
		return api.IPFSStatus{}, err
	}
	return api.IPFSStatus{ID: h.ID(), Addrs: h.Addrs(), Peers: h.Peers()}, nil
}

// Connect connects to an IPFS node.
func (b *Bridge) Connect(ctx context.Context, addr string) error {
	h, err := b.joined()
	if err != nil {
		return err
	}
	if err = h.Connect(ctx, addr); errors.Is(err, ErrAddress) {
		return fmt.Errorf("%w: %w", api.ErrInput, err)
	}
	return err
}

// Publish serves a DAG to IPFS nodes.
func (b *Bridge) Publish(ctx context.Context, root protocol.CID) (Publication, error) {
	h, err := b.joined()
	if err := cmp.Or(replica.CheckCID(root), err); err != nil {
		return Publication{}, err
	}
	p, err := h.Publish(ctx, root)
	if errors.Is(err, ErrTooMany) {
		err = fmt.Errorf("%w: publishing %s: %w", api.ErrInput, root, err)
	}
	return p, replica.NotFound(root, err)
}

// Unpublish stops serving a DAG.
func (b *Bridge) Unpublish(root protocol.CID) error {
	h, err := b.joined()
	if err := cmp.Or(replica.CheckCID(root), err); err != nil {
		return err
	}
	return h.Unpublish(root)
}

// Published lists the DAGs that this node serves.
func (b *Bridge) Published() ([]Publication, error) {
	h, err := b.joined()
	if err != nil {
		return nil, err
	}
	return h.Published(), nil
}

// Fetch fetches a DAG from IPFS nodes, and replicates and pins it. If the fetch fails, it leaves no
// new blocks behind.
func (b *Bridge) Fetch(ctx context.Context, o api.IPFSFetch, progress api.Progress) (api.IPFSFetched, error) {
	h, err := b.joined()
	switch {
	case err != nil:
	case !o.CID.Defined():
		err = fmt.Errorf("%w: the CID to fetch must not be empty", api.ErrInput)
	case len(o.From) > maxIPFSSources:
		err = fmt.Errorf("%w: %d addresses to fetch from; the limit is %d", api.ErrInput, len(o.From), maxIPFSSources)
	default:
		err = b.connectAny(ctx, o.From)
	}
	if err != nil {
		return api.IPFSFetched{}, err
	}
	out := api.IPFSFetched{CID: o.CID}
	out.Copies, err = b.Content.Receive(ctx, o.CID, func(into content.Sink) error {
		return h.Fetch(ctx, o.CID, into, o.Wait, func(done Fetched) {
			out.Blocks, out.Bytes = done.Blocks, done.Bytes
			if progress != nil {
				progress(done.Bytes, 0)
			}
		})
	})
	if err != nil {
		return api.IPFSFetched{}, err
	}
	return out, nil
}

// connectAny connects to the given IPFS nodes. It is enough that one is reachable.
func (b *Bridge) connectAny(ctx context.Context, addrs []string) error {
	var failed error
	reached := false
	for _, addr := range addrs {
		err := b.Connect(ctx, addr)
		if err != nil && !errors.Is(err, api.ErrNoIPFSPeer) {
			return err
		}
		reached, failed = reached || err == nil, errors.Join(failed, err)
	}
	if reached {
		return nil
	}
	return failed
}
