package replica

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// safeCopies is the number of copies of a stored input with which a job starts, although it wants more. It
// does not wait for the others to be restored after a failure.
const safeCopies = 2

// JobInputs places and finds the inputs that a job's manifest names. It keeps no state, and is safe for
// concurrent use.
//
// Every copy that it places is leased for the job, so ending the job's leases frees them all.
type JobInputs struct {
	service *Service
	cluster *cluster.Cluster
	store   *storage.Store
}

// Place places what a job needs in order to run, and leases it until a time. It verifies stored inputs
// where they are, and returns the lowest number of copies of any, or 0 without such inputs. The bundle goes
// to the nodes that rank first for key, unless key is empty. It comes from the submitter only as far as its
// holders and the relays lack it.
func (j *JobInputs) Place(ctx context.Context, job protocol.CID, m *protocol.Manifest, key string, until time.Time, relays ...peer.ID) (copies int, err error) {
	base := Placement{Key: key, Copies: m.Copies, Until: until, For: job, Background: m.Early, Class: protocol.SpaceStandby}
	var all []Placement
	if base.Roots = m.Bundle(); key != "" && len(base.Roots) > 0 {
		p := base
		p.Spared = m.Submitter
		p.Relays = relays
		all = append(all, p)
	}
	tables, err := TableBlocks(ctx, j.service.Streamer(), m)
	if err != nil {
		return 0, NotFound(job, err)
	}
	if p := base; len(tables) > 0 {
		p.Key = string(job) // on the job's coordinators
		p.Roots = tables
		p.Shallow = true
		p.Class = protocol.SpaceWrite // they are small
		all = append(all, p)
	}
	if len(m.Stored) > 0 {
		if copies, err = j.placeStored(ctx, m.Stored, base); err != nil {
			return 0, err
		}
	}
	_, err = j.service.placeAll(ctx, all)
	return copies, err
}

// Keep leases what this node has of a job's bundle, as the job's commit will.
func (j *JobInputs) Keep(job protocol.CID, m *protocol.Manifest) error {
	return j.service.Leases.take(m.Bundle(), nil, Unix(m.InputsUntil(m.Created)), job)
}

// CheckWhole fails unless this node has a job's whole bundle.
func (j *JobInputs) CheckWhole(ctx context.Context, job protocol.CID, m *protocol.Manifest) error {
	for _, root := range m.Bundle() {
		isWhole, err := j.store.Complete(ctx, root)
		if err != nil {
			return err
		}
		if !isWhole {
			return fmt.Errorf("a block of %s, which job %s needs, is missing", root, job)
		}
	}
	return nil
}

// placeStored places stored inputs as base describes, and returns the lowest number of copies of any.
func (j *JobInputs) placeStored(ctx context.Context, inputs []protocol.StoredInput, base Placement) (int, error) {
	fewest := protocol.MaxCopies
	byCopies := map[int][]protocol.CID{}
	for _, in := range inputs {
		if !in.Spread {
			byCopies[in.Copies] = append(byCopies[in.Copies], in.Root)
			continue
		}
		copies, err := j.placeSpreadInput(ctx, in, base)
		if err != nil {
			return 0, err
		}
		fewest = min(fewest, copies)
	}
	var all []Placement
	for copies, roots := range byCopies {
		p := base
		p.Key = PinKey(roots[0])
		p.Roots = roots
		p.Copies = copies
		if copies > safeCopies {
			found := j.service.Find(ctx, Query{Roots: roots, Among: j.cluster.Storing()})
			p.Copies = copiesToLease(found, roots, copies)
		}
		all = append(all, p)
		fewest = min(fewest, p.Copies)
	}
	copies, err := j.service.placeAll(ctx, all)
	return min(fewest, copies), err
}

func (j *JobInputs) placeSpreadInput(ctx context.Context, in protocol.StoredInput, base Placement) (copies int, err error) {
	hold := j.store.Hold()
	defer hold.Release()
	layout, err := j.service.LayOut(ctx, hold, in.Root)
	if err != nil {
		return 0, err
	}
	lease := protocol.SegmentLease{Owner: base.For, Copies: in.Copies, Until: Unix(base.Until)}
	found := j.service.Find(ctx, Query{Roots: layout.Segments, Blocks: layout.Inner, Among: j.cluster.Storing()})
	copies = copiesToLease(found, layout.Segments, in.Copies)
	return j.service.PlacePieces(ctx, layout, Placement{
		Copies: copies, Leases: []protocol.SegmentLease{lease}, Shares: wholeShares(found, copies),
		Background: base.Background, Class: base.Class,
	})
}

// copiesToLease returns the wanted number of copies, or the number that exists of all roots if that is
// lower and safe.
func copiesToLease(found Holders, roots []protocol.CID, wanted int) int {
	existing := wanted
	for _, root := range roots {
		existing = min(existing, len(found[root]))
	}
	if existing < safeCopies {
		return wanted
	}
	return existing
}

// TableBlocks returns the blocks of a job's shallow split tables: each table, and its pages.
func TableBlocks(ctx context.Context, g storage.Getter, m *protocol.Manifest) (blocks []protocol.CID, err error) {
	for _, c := range m.ShallowTables() {
		var table protocol.SplitTable
		if err := storage.GetDoc(ctx, g, c, &table); err != nil {
			return blocks, err
		}
		blocks = append(append(blocks, c), table.Pages...)
	}
	return slices.Compact(slices.Sorted(slices.Values(blocks))), nil
}

const (
	// splitSamples is the number of leaves by which a split is located, and maxSamples bounds those of a
	// stage, down to one for each split.
	splitSamples = 8
	maxSamples   = 1 << 14
	// parallelSamples bounds the splits whose leaves are looked up at once.
	parallelSamples = 8
)

// FindSplits returns the holders of the splits of a job with stored inputs. They are only a hint, so it
// leaves out the splits that it cannot read.
func (j *JobInputs) FindSplits(ctx context.Context, m *protocol.Manifest) scheduler.Splits {
	out, byTable := scheduler.Splits{}, map[protocol.CID][]scheduler.Split{}
	for i, stage := range m.Stages {
		if !stage.IsSource() || len(m.Stored) == 0 {
			continue
		}
		if byTable[stage.Splits] == nil {
			byTable[stage.Splits] = j.findSplitsOf(ctx, stage.Splits, stage.Tasks)
		}
		out[i] = byTable[stage.Splits]
	}
	return out
}

func (j *JobInputs) findSplitsOf(ctx context.Context, table protocol.CID, tasks int) []scheduler.Split {
	splits, leaves := make([]scheduler.Split, tasks), make([][]protocol.CID, tasks)
	cache, get := storage.NewSplits(), j.service.Getter()
	fanout.Each(parallelSamples, splits, func(i int, _ scheduler.Split) {
		split, err := cache.Find(ctx, get, table, i)
		if err != nil {
			return
		}
		for _, r := range split.Ranges {
			splits[i].Bytes += r.Length
		}
		leaves[i], _ = cache.Samples(ctx, get, split, min(max(1, maxSamples/tasks), splitSamples))
	})
	found := j.service.Find(ctx, Query{Blocks: slices.Compact(slices.Sorted(slices.Values(slices.Concat(leaves...))))})
	for i := range splits {
		has, most := map[peer.ID]int{}, 0
		for _, leaf := range leaves[i] {
			for _, id := range found[leaf] {
				has[id]++
				most = max(most, has[id])
			}
		}
		maps.DeleteFunc(has, func(_ peer.ID, n int) bool { return n < most || 2*n < len(leaves[i]) })
		splits[i].Holders = slices.Sorted(maps.Keys(has))
	}
	return splits
}
