package pull

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/cli/args/input"
	"github.com/meshnode/meshnode/internal/cli/jobs/pull/pulllock"
	"github.com/meshnode/meshnode/internal/cli/oci"
	"github.com/meshnode/meshnode/internal/cli/ui/progress"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

const (
	parallelLookups = 16
	parallelPulls   = 3 // as in Docker
)

// layerStore brings the blobs of one image into the mesh.
type layerStore struct {
	client *localapi.Client
	hold   *hold
	memory memory
	stderr *os.File
	name   string // of the image
	again  bool   // see Puller.Again

	sayWaiting, sayStalled sync.Once

	mu          sync.Mutex // guards all below
	layers      map[string]stored
	show        *progress.Display
	done, total int64 // bytes; the total is 0 if it is unknown
}

// provide returns the stored form of each blob, by digest.
func (s *layerStore) provide(ctx context.Context, blobs []oci.Blob) (map[string]stored, error) {
	s.layers = map[string]stored{}
	fanout.Each(parallelLookups, blobs, func(_ int, b oci.Blob) { s.find(ctx, b) })
	var missing []oci.Blob
	for _, b := range blobs {
		if _, found := s.layers[b.Digest]; !found {
			missing = append(missing, b)
			s.total += b.Size
		}
	}
	if len(missing) == 0 || ctx.Err() != nil {
		return s.layers, ctx.Err()
	}
	s.memory.prune()
	s.announce(len(missing), len(blobs))
	s.show = progress.New(s.stderr, "pulling")
	defer s.show.Close()
	return s.layers, fanout.Do(ctx, parallelPulls, missing, s.pullOnce)
}

func (s *layerStore) announce(missing, all int) {
	text := fmt.Sprintf("meshnode: pulling %d of %s of %s", missing, quantity.Count(all, "layer"), s.name)
	if s.total > 0 {
		text += " (" + quantity.FormatBytes(s.total) + ")"
	}
	fmt.Fprintln(s.stderr, text)
}

// find reports whether the mesh has a blob, and records it if so.
func (s *layerStore) find(ctx context.Context, b oci.Blob) bool {
	if s.again {
		return false
	}
	layer, found := s.memory.recall(ctx, b)
	if found {
		s.hold.add(layer.CID)
		s.record(b, layer)
	}
	return found
}

func (s *layerStore) record(b oci.Blob, layer stored) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.layers[b.Digest] = layer
}

// pullOnce pulls a blob, unless another command of this user is doing so.
func (s *layerStore) pullOnce(ctx context.Context, b oci.Blob) error {
	var lock pulllock.Lock
	defer lock.Release()
	err := lock.Acquire(ctx, s.memory.path(b), func() {
		s.noteOnce(&s.sayWaiting, "waiting for another of your commands, which is pulling the same layers")
	})
	if errors.Is(err, pulllock.ErrStalled) {
		s.noteOnce(&s.sayStalled, fmt.Sprintf("that command has made no progress for %v; pulling without it", pulllock.StallTimeout))
	} else if err != nil {
		return err
	}
	if s.find(ctx, b) {
		s.advance(b.Size)
		return nil
	}
	layer, err := s.pull(ctx, b, &lock)
	if err != nil {
		return fmt.Errorf("layer %.19s: %w", b.Digest, err)
	}
	s.memory.remember(ctx, b, layer)
	s.record(b, layer)
	return nil
}

// pull streams a blob into the node's store. If the blob fails, the upload is abandoned and gets no CID.
func (s *layerStore) pull(ctx context.Context, b oci.Blob, lock *pulllock.Lock) (stored, error) {
	content, err := b.Open(ctx)
	if err != nil {
		return stored{}, err
	}
	defer content.Close()
	upload := input.NewBundle(ctx, s.client, nil)
	defer upload.Close()
	count := stream.Sink(func(p []byte) error {
		lock.Beat()
		s.advance(int64(len(p)))
		return nil
	})
	piece, err := upload.Add(io.TeeReader(content, count))
	if err != nil {
		return stored{}, err
	}
	name, err := upload.Finish()
	if err != nil {
		return stored{}, err
	}
	root, err := protocol.ParseCID(name)
	if err != nil {
		return stored{}, err
	}
	return stored{CID: root, Size: piece[1]}, s.hold.addNow(ctx, root)
}

func (s *layerStore) advance(bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.done += bytes
	s.show.Bytes(s.done, s.total)
}

func (s *layerStore) noteOnce(once *sync.Once, text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	once.Do(func() { s.show.Note("meshnode: " + text) })
}
