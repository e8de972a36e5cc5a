package bundlefile

import (
	"bufio"
	"bytes"
	"context"
	"hash/crc32"
	"io"
	"slices"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/protocol"
)

// packSize is the size from which a member has a DAG of its own, the same as if it were added
// alone. Smaller neighbors share a block of about this size, because below it the cost of storing
// and fetching a block exceeds that of its bytes.
const packSize = 64 << 10

// Store stores the members that an Encoder wrote to r, and returns the bundle. It fails with
// api.ErrInput if r fails or ends inside a member.
func Store(ctx context.Context, put dag.Putter, r io.Reader) (unixfs.Part, error) {
	s := &storer{put: put}
	buf := make([]byte, packSize)
	for member := (&decoder{r: bufio.NewReaderSize(r, packSize)}); member.next(); {
		n, err := io.ReadFull(member, buf)
		switch err {
		case nil:
			err = s.addLarge(ctx, io.MultiReader(bytes.NewReader(buf), member))
		case io.EOF, io.ErrUnexpectedEOF: // ReadFull returns them unwrapped
			err = s.addSmall(ctx, buf[:n])
		}
		if err != nil {
			return unixfs.Part{}, err
		}
	}
	if err := s.endPack(ctx); err != nil {
		return unixfs.Part{}, err
	}
	return Join(ctx, put, s.parts)
}

// storer collects the parts of a bundle: large members, and packs of small ones.
type storer struct {
	put   dag.Putter
	parts []unixfs.Part
	pack  bytes.Buffer
}

func (s *storer) addLarge(ctx context.Context, member io.Reader) error {
	if err := s.endPack(ctx); err != nil {
		return err
	}
	return s.write(ctx, member)
}

// addSmall adds a member to the current pack. The member's own content decides whether it ends the
// pack, with a probability proportional to its size, so a change leaves the other packs as they were.
func (s *storer) addSmall(ctx context.Context, member []byte) error {
	s.pack.Write(member)
	if int(crc32.ChecksumIEEE(member)%packSize) < len(member) || s.pack.Len() > unixfs.ChunkSize-packSize {
		return s.endPack(ctx)
	}
	return nil
}

func (s *storer) endPack(ctx context.Context) error {
	if s.pack.Len() == 0 {
		return nil
	}
	return s.write(ctx, &s.pack)
}

func (s *storer) write(ctx context.Context, r io.Reader) error {
	root, size, err := unixfs.Write(ctx, dag.AdderFor(s.put), r)
	s.parts = append(s.parts, unixfs.Part{CID: root, Size: size})
	return err
}

// joinWidth is the number of links in a block below the root. A worker keeps a root decoded, but
// decodes the blocks below it again for each range that it reads.
const joinWidth = 32

// Join concatenates any number of stored files without copying them.
func Join(ctx context.Context, put dag.Putter, parts []unixfs.Part) (whole unixfs.Part, err error) {
	if len(parts) > protocol.ConcatWidth {
		var joined []unixfs.Part
		for group := range slices.Chunk(parts, joinWidth) {
			if whole, err = Join(ctx, put, group); err != nil {
				return whole, err
			}
			joined = append(joined, whole)
		}
		return Join(ctx, put, joined)
	}
	whole.CID, whole.Size, err = unixfs.Concat(ctx, dag.AdderFor(put), parts)
	return whole, err
}
