package submit

import (
	"context"
	"slices"

	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// uploadSamples is the number of blocks that tell whether other nodes have a job's files.
const uploadSamples = 16

// needsUpload reports whether a job's shared files take long to send, and most of their bytes are only on this node.
// Its workers should then get them before its holders do. After a small edit, it is cheaper to send the change to the
// holders, from which a worker can fetch everything.
func (s *Service) needsUpload(ctx context.Context, m *protocol.Manifest) bool {
	roots, others := m.SharedFiles(), s.Cluster.Others(s.Cluster.Storing())
	if len(roots) == 0 || len(others) == 0 {
		return false
	}
	var sizes []int64
	var total int64
	for _, root := range roots {
		size := s.Content.Weigh(ctx, root)
		sizes = append(sizes, size)
		total += size
	}
	if scheduler.CommitDelay(total, s.Cluster.Nodes()) == 0 {
		return false
	}

	samples := make([]protocol.CID, uploadSamples)
	step := total / uploadSamples
	for i := range samples {
		samples[i] = blockAt(ctx, s.Store, roots, sizes, step/2+int64(i)*step)
	}
	found := s.Replicas.Find(ctx, replica.Query{Blocks: samples, Among: others, Wait: cluster.StragglerWait})
	onlyHere := slices.DeleteFunc(samples, func(c protocol.CID) bool { return len(found[c]) > 0 })
	return len(onlyHere) > uploadSamples/2
}

// blockAt returns the leaf at about an offset in consecutive DAGs of the given sizes, or the first block on the way
// there that get lacks. There must be at least one DAG.
func blockAt(ctx context.Context, get storage.Getter, links []protocol.CID, sizes []int64, offset int64) protocol.CID {
	for {
		i := 0
		for ; i < len(links)-1 && offset >= sizes[i]; i++ {
			offset -= sizes[i]
		}
		c := links[i]
		if c.Codec() != protocol.CodecDagPB {
			return c
		}

		data, err := get.Get(ctx, c)
		if err != nil {
			return c
		}
		links, err = storage.Links(c, data)
		sizes = storage.Sizes(c, data)
		if err != nil || len(links) == 0 || len(links) != len(sizes) {
			return c
		}
	}
}
