package heirs

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

const (
	// pagePrefix is followed by the number of a page. The pages are numbered from 0.
	pagePrefix = "heirs/"
	// jobsPerPage keeps a page well below the store's limit for one value.
	jobsPerPage = 32 << 10
)

// page is the stored form of some jobs that have the same heirs.
type page struct {
	Heirs []peer.ID      `cbor:"1,keyasint"`
	Jobs  []protocol.CID `cbor:"2,keyasint"`
}

// handover is one clean stop. All of its jobs share it.
type handover struct{ heirs []peer.ID }

// book has the heirs of each held job. It is safe for concurrent use.
type book struct {
	store *storage.Store

	mu        sync.Mutex
	byJob     map[protocol.CID]*handover
	isChanged bool // since the last save

	saving sync.Mutex // guards pages
	pages  int        // on disk
}

func openBook(store *storage.Store) (*book, error) {
	b := &book{store: store, byJob: map[protocol.CID]*handover{}}
	err := store.ListMeta(pagePrefix, func(key string, value []byte) error {
		var p page
		if err := protocol.Decode(value, &p); err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
		b.add(p.Jobs, p.Heirs)
		b.pages++
		return nil
	})
	b.isChanged = false
	return b, err
}

func (b *book) add(jobs []protocol.CID, heirs []peer.ID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	h := &handover{heirs}
	for _, job := range jobs {
		b.byJob[job] = h
		b.isChanged = true
	}
}

func (b *book) remove(jobs []protocol.CID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, job := range jobs {
		delete(b.byJob, job)
		b.isChanged = true
	}
}

func (b *book) heirsOf(job protocol.CID) []peer.ID {
	b.mu.Lock()
	defer b.mu.Unlock()
	if h := b.byJob[job]; h != nil {
		return h.heirs
	}
	return nil
}

func (b *book) len() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.byJob)
}

// byHandover returns all jobs.
func (b *book) byHandover() map[*handover][]protocol.CID {
	b.mu.Lock()
	byJob := maps.Clone(b.byJob)
	b.mu.Unlock()

	grouped := map[*handover][]protocol.CID{}
	for job, h := range byJob {
		grouped[h] = append(grouped[h], job)
	}
	return grouped
}

// setChanged sets isChanged, and returns its earlier value.
func (b *book) setChanged(to bool) (was bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	was = b.isChanged
	b.isChanged = to
	return was
}

// save stores and flushes the book if it has changed.
func (b *book) save() error {
	b.saving.Lock()
	defer b.saving.Unlock()
	if !b.setChanged(false) {
		return nil
	}
	if err := b.write(); err != nil {
		b.setChanged(true)
		return fmt.Errorf("recording which jobs other nodes have taken over: %w", err)
	}
	return nil
}

// write replaces the pages. A crash may leave some of the old ones, which only holds their jobs again.
func (b *book) write() error {
	var pairs []storage.Pair
	for h, jobs := range b.byHandover() {
		for some := range slices.Chunk(jobs, jobsPerPage) {
			pairs = append(pairs, storage.Pair{Key: pageKey(len(pairs)), Value: protocol.Encode(page{h.heirs, some})})
		}
	}
	if err := b.store.PutMetas(pairs); err != nil {
		return err
	}

	for b.pages = max(b.pages, len(pairs)); b.pages > len(pairs); b.pages-- {
		if err := b.store.DeleteMeta(pageKey(b.pages - 1)); err != nil {
			return err
		}
	}
	return b.store.SyncMeta()
}

func pageKey(number int) string { return fmt.Sprint(pagePrefix, number) }
