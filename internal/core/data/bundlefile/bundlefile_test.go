package bundlefile

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/iotest"

	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
	"github.com/meshnode/meshnode/protocol"
)

// blocks is a store in memory.
type blocks map[protocol.CID][]byte

func (b blocks) Put(_ context.Context, c protocol.CID, data []byte) error {
	b[c] = bytes.Clone(data)
	return nil
}

func (b blocks) Get(_ context.Context, c protocol.CID) ([]byte, error) {
	if data, ok := b[c]; ok {
		return data, nil
	}
	return nil, dag.ErrNotFound
}

func (b blocks) size() (n int) {
	for _, data := range b {
		n += len(data)
	}
	return n
}

func randomMembers(seed byte, sizes ...int) (members [][]byte) {
	random := rand.NewChaCha8([32]byte{seed})
	for _, size := range sizes {
		member := make([]byte, size)
		_, _ = random.Read(member) // never fails
		members = append(members, member)
	}
	return members
}

func encode(t rapid.TB, members [][]byte) (stream []byte, pieces []api.Piece) {
	var out bytes.Buffer
	e := NewEncoder(&out)
	for _, member := range members {
		piece, err := e.Add(bytes.NewReader(member))
		if err != nil {
			t.Fatal(err)
		}
		pieces = append(pieces, piece)
	}
	if err := e.Flush(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes(), pieces
}

// store stores a set in b, and checks that each member is at its range.
func store(t rapid.TB, b blocks, members [][]byte) {
	stream, pieces := encode(t, members)
	set, err := Store(context.Background(), b, bytes.NewReader(stream))
	if err != nil {
		t.Fatal(err)
	}
	f, err := unixfs.NewFile(context.Background(), b, set.CID)
	if err != nil {
		t.Fatal(err)
	}
	for i, p := range pieces {
		if got, err := io.ReadAll(io.NewSectionReader(f, p[0], p[1])); err != nil || !bytes.Equal(got, members[i]) {
			t.Fatalf("member %d of %d bytes reads as %d other bytes: %v", i, len(members[i]), len(got), err)
		}
	}
}

func TestMembersAreAtTheirRanges(t *testing.T) {
	size := rapid.OneOf(rapid.IntRange(0, 100), rapid.IntRange(packSize-2, packSize+2), rapid.SampledFrom([]int{frameSize, unixfs.ChunkSize + 1}))
	rapid.Check(t, func(t *rapid.T) {
		store(t, blocks{}, randomMembers(0, rapid.SliceOfN(size, 0, 5).Draw(t, "sizes")...))
	})
}

func TestOnlyChangesAreStoredAgain(t *testing.T) {
	for _, c := range []struct{ count, size, maxBlocks, maxNew int }{
		{count: 4, size: 3 << 19, maxBlocks: 13, maxNew: 1 << 10},
		{count: protocol.ConcatWidth + 10, size: packSize, maxBlocks: protocol.ConcatWidth + 30, maxNew: packSize},
		{count: 5000, size: 1000, maxBlocks: 100, maxNew: 8 * packSize},
	} {
		b, members := blocks{}, randomMembers(1, slices.Repeat([]int{c.size}, c.count)...)
		if store(t, b, members); len(b) > c.maxBlocks {
			t.Errorf("%+v: the set has %d blocks", c, len(b))
		}
		for change, changed := range map[string][][]byte{
			"adding a member":   slices.Insert(slices.Clone(members), 0, []byte("five\n")),
			"removing a member": slices.Delete(slices.Clone(members), 1, 2),
		} {
			before := b.size()
			if store(t, b, changed); b.size()-before > c.maxNew {
				t.Errorf("%+v: %s stored %d bytes", c, change, b.size()-before)
			}
		}
	}
}

func TestIncompleteStreamIsRefused(t *testing.T) {
	for _, size := range []int{3, 2 * packSize} {
		stream, _ := encode(t, randomMembers(2, size))
		for _, r := range []io.Reader{
			bytes.NewReader(stream[:1]),
			bytes.NewReader(stream[:len(stream)-headerSize-1]),
			bytes.NewReader(stream[:len(stream)-headerSize]),
			io.MultiReader(bytes.NewReader(stream), iotest.ErrReader(io.ErrUnexpectedEOF)), // as when a client exits
		} {
			if set, err := Store(t.Context(), blocks{}, r); !errors.Is(err, api.ErrInput) {
				t.Errorf("a member of %d bytes: got %v, %v", size, set, err)
			}
		}
	}
}

func FuzzStore(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x02ab\x00\x00\x00\x00"))
	f.Add([]byte("\xff\xff\xff\xffab"))
	f.Fuzz(func(t *testing.T, stream []byte) {
		set, err := Store(t.Context(), blocks{}, bytes.NewReader(stream))
		if err != nil && !errors.Is(err, api.ErrInput) || set.Size > int64(len(stream)) {
			t.Errorf("got %v, %v", set, err)
		}
	})
}
