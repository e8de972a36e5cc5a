package dial

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/protocol"
)

// MaxBook bounds the peers in the address book.
const MaxBook = 512

// Book is the address book. It persists across restarts, so that a node that has lost all its
// connections knows which peers to dial.
type Book struct {
	mu      sync.Mutex
	entries map[peer.ID]*bookEntry
	dirty   bool
}

type bookEntry struct {
	_     struct{} `cbor:",toarray"`
	Peer  peer.ID
	Addrs [][]byte
	Seen  int64 // Unix seconds; the oldest entry is evicted first
	// Region is the latest region reported by the peer or a member of its region, or else the first
	// one reported by anyone. It is empty if unknown.
	Region string

	given []ma.Multiaddr // see AddGiven; replaced, never modified
}

// UnmarshalCBOR implements cbor.Unmarshaler. Entries of early releases have no region.
func (p *bookEntry) UnmarshalCBOR(b []byte) error {
	type plain bookEntry
	return protocol.DecodeGrown(b, 3, 4, (*plain)(p))
}

// readBook decodes a saved book, and reports whether b is valid or absent. A damaged book counts
// as empty, because addresses are only hints.
func readBook(self peer.ID, b []byte) (k *Book, intact bool) {
	k = &Book{entries: map[peer.ID]*bookEntry{}}
	var pages []bookEntry
	if b != nil && protocol.Decode(b, &pages) != nil {
		return k, false
	}
	for i := range pages {
		if p := &pages[i]; len(k.entries) < MaxBook && p.Peer != self {
			p.Addrs = p.Addrs[:min(len(p.Addrs), link.MaxAddrs)]
			k.entries[p.Peer] = p
		}
	}
	return k, true
}

// Add replaces the addresses of p with those that it advertises, and returns the ones that it no longer
// advertises. An empty list keeps the old addresses. Those that the user gave stay.
func (k *Book) Add(p peer.ID, addrs []ma.Multiaddr, now time.Time) (withdrawn []ma.Multiaddr) {
	if len(addrs) == 0 {
		return nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	e := k.entry(p, now)
	withdrawn = without(link.DecodeAddrs(e.Addrs), addrs)
	k.setAddrs(e, addrs, now)
	// p will say when its own addresses are out of date. A given loopback address is one of this
	// machine, though, and only looks like p's.
	k.setGiven(e, without(e.given, slices.DeleteFunc(slices.Clone(addrs), manet.IsIPLoopback)))
	return withdrawn
}

// entry returns the entry of p, which it creates if necessary. The caller holds k.mu.
func (k *Book) entry(p peer.ID, now time.Time) *bookEntry {
	if k.entries[p] == nil {
		if len(k.entries) >= MaxBook {
			forgetOldest(k.entries, func(e *bookEntry) int64 { return e.Seen })
		}
		k.entries[p] = &bookEntry{Peer: p, Seen: now.Unix()}
		k.dirty = true
	}
	return k.entries[p]
}

// setAddrs replaces the advertised addresses of an entry. The caller holds k.mu.
func (k *Book) setAddrs(e *bookEntry, addrs []ma.Multiaddr, now time.Time) {
	encoded := link.EncodeAddrs(addrs)
	if !slices.EqualFunc(e.Addrs, encoded, slices.Equal) {
		k.dirty = true
	}
	e.Addrs = encoded
	e.Seen = now.Unix()
}

// without returns the addresses that are not in unwanted, as a new slice.
func without(addrs, unwanted []ma.Multiaddr) []ma.Multiaddr {
	return slices.DeleteFunc(slices.Clone(addrs), func(a ma.Multiaddr) bool { return slices.ContainsFunc(unwanted, a.Equal) })
}

// SetRegion records the region of p.
func (k *Book) SetRegion(p peer.ID, region string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if page := k.entries[p]; page != nil && page.Region != region {
		page.Region, k.dirty = region, true
	}
}

// Region returns the region of p, or "" if it is unknown.
func (k *Book) Region(p peer.ID) string {
	k.mu.Lock()
	defer k.mu.Unlock()
	if page := k.entries[p]; page != nil {
		return page.Region
	}
	return ""
}

// Regions returns the region of each peer for which it is known.
func (k *Book) Regions() map[peer.ID]string {
	k.mu.Lock()
	defer k.mu.Unlock()
	out := make(map[peer.ID]string, len(k.entries))
	for p, page := range k.entries {
		if page.Region != "" {
			out[p] = page.Region
		}
	}
	return out
}

// AddHint adds addresses to those already known for p.
func (k *Book) AddHint(p peer.ID, addrs []ma.Multiaddr, now time.Time) {
	if len(addrs) == 0 {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	e := k.entry(p, now)
	k.setAddrs(e, slices.Concat(addrs, without(link.DecodeAddrs(e.Addrs), addrs)), now)
}

// drop removes p, which turned out to belong to another mesh.
func (k *Book) drop(p peer.ID) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.entries, p)
	k.dirty = true
}

// Addrs returns the stored addresses of p.
func (k *Book) Addrs(p peer.ID) []ma.Multiaddr {
	k.mu.Lock()
	defer k.mu.Unlock()
	if page := k.entries[p]; page != nil {
		addrs := link.DecodeAddrs(page.Addrs)
		return append(addrs, without(page.given, addrs)...)
	}
	return nil
}

// Has reports whether the book has an entry for p.
func (k *Book) Has(p peer.ID) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.entries[p] != nil
}

// Peers returns all peers in the book.
func (k *Book) Peers() []peer.ID {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Collect(maps.Keys(k.entries))
}

// Save writes the book to its file if it has changed.
func (k *Book) Save(h datadir.Dir, sync bool) error {
	k.mu.Lock()
	dirty := k.dirty
	k.dirty = false
	pages := make([]bookEntry, 0, len(k.entries))
	for _, p := range k.entries {
		pages = append(pages, *p)
	}
	k.mu.Unlock()
	if !dirty {
		return nil
	}
	slices.SortFunc(pages, func(a, b bookEntry) int { return cmp.Compare(a.Peer, b.Peer) })
	err := errors.Join(h.Write(datadir.BookFile, protocol.Encode(pages), sync), saveGiven(h, pages, sync))
	if err != nil {
		k.mu.Lock()
		k.dirty = true
		k.mu.Unlock()
		return err
	}
	return nil
}

// LoadBook reads the saved address book. On error it returns a usable empty book, because addresses
// are only hints.
func LoadBook(h datadir.Dir, self peer.ID) (*Book, error) {
	b, err := h.Read(datadir.BookFile) // b is nil on error
	k, intact := readBook(self, b)
	if !intact {
		err = h.Damaged(datadir.BookFile, nil, "its %d bytes are not a list of addresses", len(b))
	}
	givenErr := k.loadGiven(h, self)
	return k, cmp.Or(err, givenErr)
}

// forgetOldest makes room in a full map, by deleting the entry with the earliest time.
func forgetOldest[V any](all map[peer.ID]V, at func(V) int64) {
	delete(all, slices.MinFunc(slices.Sorted(maps.Keys(all)), func(a, b peer.ID) int { return cmp.Compare(at(all[a]), at(all[b])) }))
}
