package storage

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/protocol"
)

// counting embeds a Store and overrides Put to see every block, as a caller's type might.
type counting struct {
	*Store
	puts int
}

func (c *counting) Put(ctx context.Context, name protocol.CID, data []byte) error {
	c.puts++
	return c.Store.Put(ctx, name, data)
}

// TestFirstReleaseAPI uses the package like a program written for the first release.
func TestFirstReleaseAPI(t *testing.T) {
	s := &counting{Store: open(t, t.TempDir())}
	text := strings.Repeat("a line\n", 22) // 154 bytes
	root, _, err := Write(t.Context(), s, strings.NewReader(text))
	ok(t, err)
	equal(t, "blocks that were put", s.puts, 1)
	directory, err := unixfs.PutDirectory(t.Context(), s, []dag.Link{{CID: root, Name: "not packed.gz", Total: uint64(len(text))}})
	ok(t, err)

	table, doc, err := PlanSplits(t.Context(), s, s, []protocol.CID{directory.CID}, 50)
	ok(t, err)
	equal(t, "splits", doc.Count, 4)
	var got strings.Builder
	for i := range doc.Count {
		ranges, err := ReadSplit(t.Context(), s, table, i)
		ok(t, err)
		_, err = io.Copy(&got, NewSplitReader(t.Context(), s, ranges))
		ok(t, err)
	}
	equal(t, "lines", got.String(), text)
	if _, _, err := PlanSplits(t.Context(), s, s, nil, 0); err == nil {
		t.Error("splits of no size were planned")
	}

	ok(t, s.MarkComplete(directory.CID))
	f, err := s.Spool()
	ok(t, err)
	ok(t, f.Close())
}
