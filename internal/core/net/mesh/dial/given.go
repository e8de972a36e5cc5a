package dial

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/protocol"
)

// A member may be reachable only at an address that it does not know itself, such as the near end of a
// tunnel. The book therefore keeps the addresses that the user gave apart from those that the member
// advertises. They have their own file, so that earlier releases can still read the book.

// givenRecord is the stored form of the addresses that the user gave for one peer.
type givenRecord struct {
	_     struct{} `cbor:",toarray"`
	Peer  peer.ID
	Addrs [][]byte
}

// AddGiven records addresses of p that the user gave. Each stays until p advertises it itself, or
// link.MaxAddrs newer ones have displaced it.
func (k *Book) AddGiven(p peer.ID, addrs []ma.Multiaddr, now time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	e := k.entry(p, now)
	var given []ma.Multiaddr
	for _, a := range slices.Concat(addrs, e.given) {
		given = link.AppendNew(given, a)
	}
	k.setGiven(e, given)
}

// setGiven replaces the given addresses of an entry. The caller holds k.mu.
func (k *Book) setGiven(e *bookEntry, given []ma.Multiaddr) {
	if !slices.EqualFunc(e.given, given, ma.Multiaddr.Equal) {
		e.given = given
		k.dirty = true
	}
}

// hasGiven reports whether the book has an address of p that the user gave.
func (k *Book) hasGiven(p peer.ID) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	e := k.entries[p]
	return e != nil && len(e.given) > 0
}

// loadGiven adds the saved addresses to a book that is not shared yet.
func (k *Book) loadGiven(h datadir.Dir, self peer.ID) error {
	records, err := datadir.ReadList[givenRecord](h, datadir.GivenFile, "addresses")
	for _, r := range records[:min(len(records), MaxBook)] {
		if r.Peer != self {
			k.AddGiven(r.Peer, link.DecodeAddrs(r.Addrs), time.Now())
		}
	}
	return err
}

// saveGiven writes the given addresses of the entries, unless the file has them already.
func saveGiven(h datadir.Dir, entries []bookEntry, sync bool) error {
	var records []givenRecord
	for _, e := range entries {
		if len(e.given) > 0 {
			records = append(records, givenRecord{Peer: e.Peer, Addrs: link.EncodeAddrs(e.given)})
		}
	}
	encoded := protocol.Encode(records)
	saved, err := h.Read(datadir.GivenFile)
	nothingToSave := saved == nil && len(records) == 0
	if err == nil && (nothingToSave || slices.Equal(saved, encoded)) {
		return nil
	}
	return h.Write(datadir.GivenFile, encoded, sync)
}
