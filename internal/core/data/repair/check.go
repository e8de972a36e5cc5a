package repair

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/pins"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

const (
	// scrubEvery is how often a node verifies all its blocks. Disks corrupt data silently, and a
	// block can be repaired only while a good copy exists.
	scrubEvery = 7 * 24 * time.Hour
	// scrubRate is the speed of that background scrub, in bytes per second.
	scrubRate = 8 << 20
	// maxMissing bounds the missing blocks that are counted for one DAG.
	maxMissing = 1000
	// progressEvery is the shortest interval between two progress reports.
	progressEvery = 100 * time.Millisecond
)

// Checker verifies the blocks of a node, and fetches damaged and missing ones from other nodes.
type Checker struct {
	cfg  Config
	tree func(context.Context) (api.TreeCheck, error)
}

// NewChecker returns a Checker that also calls checkTree. It starts nothing.
func NewChecker(cfg Config, checkTree func(context.Context) (api.TreeCheck, error)) *Checker {
	return &Checker{cfg, checkTree}
}

// Run finds what was lost while the node was down, and then scrubs periodically until ctx is canceled.
func (c *Checker) Run(ctx context.Context) {
	if err := c.cfg.Store.Integrity().FindMissing(ctx); err != nil && ctx.Err() == nil {
		c.cfg.Logger.Warn("failed to look for deleted block files", "error", err)
	}
	if c.cfg.Store.Doubted() && lifetime.Await(ctx, c.cfg.Cluster.Ready()) && lifetime.Sleep(ctx, c.cfg.Scale(maxWarmUp)) {
		c.recoverFromCrash(ctx)
	}
	for lifetime.Sleep(ctx, scrubEvery) {
		if _, err := c.Scrub(ctx, scrubRate, nil); err != nil && ctx.Err() == nil {
			c.cfg.Logger.Warn("the scrub failed", "error", err)
		}
	}
}

// recoverFromCrash fetches the blocks that a power failure may have destroyed.
func (c *Checker) recoverFromCrash(ctx context.Context) {
	var out api.Checked
	incomplete, _, err := c.incomplete(ctx)
	if err == nil {
		err = c.refetch(ctx, incomplete, &out)
	}
	if err != nil && ctx.Err() == nil {
		c.cfg.Logger.Warn("failed to check the store after an unclean shutdown", "error", err)
	}
	for _, l := range out.Mended {
		c.cfg.Logger.Info("fetched missing blocks", "cid", l.CID, "for", l.For)
	}
	for _, l := range out.Lost {
		c.cfg.Logger.Warn("content is incomplete and no live node has the rest; run meshnode check", "cid", l.CID, "for", l.For, "missing", l.Missing)
	}
}

// Scrub verifies every block at up to rate bytes per second, or without a limit if rate is 0. It
// replaces damaged blocks with copies from other nodes, and passes their count to report.
func (c *Checker) Scrub(ctx context.Context, rate int64, report func(damaged int64)) (api.Scrubbed, error) {
	return c.scrub(ctx, rate, report, nil)
}

func (c *Checker) scrub(ctx context.Context, rate int64, report func(int64), progress api.Progress) (api.Scrubbed, error) {
	out, err := scrubStore(ctx, c.cfg.Store, rate, report, progress)
	for some := range slices.Chunk(out.Damaged, replica.MaxRoots) {
		if err := c.cfg.Replicas.FetchBlocks(ctx, some); err != nil {
			c.cfg.Logger.Warn("failed to fetch replacements for damaged blocks", "error", err)
		}
	}
	for _, block := range out.Damaged {
		c.cfg.Logger.Warn("removed a damaged block", "cid", block)
		if has, err := c.cfg.Store.Has(context.WithoutCancel(ctx), block); err == nil && has {
			out.Repaired = append(out.Repaired, block)
		}
	}
	return out, err
}

// scrubStore removes the damaged blocks of a store. Report and progress may be nil.
func scrubStore(ctx context.Context, store *storage.Store, rate int64, report func(int64), progress api.Progress) (api.Scrubbed, error) {
	out := api.Scrubbed{Damaged: []protocol.CID{}, Repaired: []protocol.CID{}}
	_, total := store.Stats()
	var reported time.Time
	o := storage.ScrubOptions{BytesPerSecond: cmp.Or(rate, -1), Progress: func(done int64) {
		if progress != nil && (time.Since(reported) >= progressEvery || done >= total) {
			reported = time.Now()
			progress(done, total)
		}
	}}
	done, err := store.Scrub(ctx, o, func(block protocol.CID) {
		out.Damaged = append(out.Damaged, block)
		if report != nil {
			report(int64(len(out.Damaged)))
		}
	})
	out.Blocks, out.Bytes, out.Others = done.Blocks, done.Bytes, done.Others
	return out, err
}

// Check scrubs the store, fetches the missing blocks of everything that this node keeps, and checks
// the shared tree.
func (c *Checker) Check(ctx context.Context, rate int64, progress api.Progress) (out api.Checked, err error) {
	out = api.Checked{Mended: []api.Lack{}, Lost: []api.Lack{}}
	if out.Scrubbed, err = c.scrub(ctx, rate, nil, progress); err != nil {
		return out, err
	}
	if err := c.cfg.Store.LookAgain(); err != nil { // files may have been deleted behind its back
		return out, err
	}
	incomplete, absent, err := c.incomplete(ctx)
	if err != nil {
		return out, err
	}
	if err := c.refetch(ctx, append(incomplete, c.underReplicated(ctx, absent)...), &out); err != nil {
		return out, err
	}
	if err := c.checkSpreadPins(ctx, &out); err != nil {
		return out, err
	}
	tree, err := c.tree(ctx)
	if err != nil {
		tree.Error = err.Error()
	}
	out.Tree = &tree
	return out, ctx.Err()
}

// checkSpreadPins adds the users' pins of spread content to out.Lost if a piece is on no live node.
func (c *Checker) checkSpreadPins(ctx context.Context, out *api.Checked) error {
	var spread []pins.Pin
	err := pins.Each(ctx, c.cfg.Store.Entries(), c.cfg.Cluster.Clock.Now(), func(p pins.Pin) {
		if p.Spread && p.Path == "" { // the tree checks its own files
			spread = append(spread, p)
		}
	})
	for i := 0; i < len(spread) && err == nil; i++ {
		var found *api.Segments
		if found, err = c.cfg.Replicas.FindSegments(ctx, spread[i].CID, spread[i].Copies); err == nil && found.Copies == 0 {
			out.Lost = append(out.Lost, lackOf(spread[i], max(1, found.Missing)))
		}
	}
	return err
}

// refetch fetches the missing blocks of DAGs, and adds each DAG to out.Mended or out.Lost.
func (c *Checker) refetch(ctx context.Context, all []api.Lack, out *api.Checked) error {
	for _, l := range all {
		if err := c.cfg.Replicas.FetchDAG(ctx, l.CID); errors.Is(err, storage.ErrFull) {
			return fmt.Errorf("fetching the missing blocks of %s (%s): %w", l.CID, l.For, err)
		} else if err != nil {
			c.cfg.Logger.Debug("failed to fetch missing blocks", "cid", l.CID, "error", err)
		}
		switch missing, err := c.cfg.Store.Missing(ctx, l.CID, maxMissing); {
		case err != nil:
			return fmt.Errorf("looking for the missing blocks of %s: %w", l.CID, err)
		case len(missing) == 0:
			out.Mended = append(out.Mended, l)
		default:
			l.Missing = len(missing)
			out.Lost = append(out.Lost, l)
		}
	}
	return ctx.Err()
}

// incomplete is like checkPins, but also covers segments and the data of jobs.
func (c *Checker) incomplete(ctx context.Context) (incomplete []api.Lack, absent []pins.Pin, err error) {
	if incomplete, absent, err = checkPins(ctx, c.cfg.Store, c.cfg.Cluster.Clock.Now()); err != nil {
		return nil, nil, err
	}
	seen := map[protocol.CID]bool{}
	var segments []scheduler.Item
	err = c.cfg.Replicas.Segments.Each(func(item scheduler.Item) {
		if item.Kind == scheduler.ItemDAG && !seen[item.Root] { // a scrub or an audit replaces the inner blocks
			seen[item.Root], segments = true, append(segments, item)
		}
	})
	for i := 0; i < len(segments) && err == nil; i++ {
		var missing []protocol.CID
		if missing, err = c.cfg.Store.Missing(ctx, segments[i].Root, maxMissing); len(missing) > 0 {
			incomplete = append(incomplete, api.Lack{CID: segments[i].Root, For: "a segment of " + segments[i].Owner.String(), Missing: len(missing)})
		}
	}
	if err != nil {
		return nil, nil, err
	}
	jobs, err := readJobs(c.cfg.Jobs, func(protocol.CID, scheduler.Item) {}) // a small job has only single blocks
	if err != nil {
		return nil, nil, err
	}
	for _, job := range jobs {
		items, _, err := c.cfg.Jobs.Items(ctx, job)
		if err != nil {
			return nil, nil, err
		}
		for _, item := range items {
			// A node has the document of each shuffle that it reads, or that it keeps in scratch files.
			shuffle := item.Job != "" && item.Root.Codec() == protocol.CodecDagCBOR
			hasChildren := item.Kind == scheduler.ItemDAG && item.Root.Codec() != protocol.CodecRaw
			if seen[item.Root] || !hasChildren || shuffle {
				continue
			}
			seen[item.Root] = true
			missing, err := c.cfg.Store.Missing(ctx, item.Root, maxMissing)
			if err != nil {
				return nil, nil, err
			}
			if len(missing) > 0 && missing[0] != item.Root {
				incomplete = append(incomplete, api.Lack{CID: item.Root, For: "job " + job.String(), Missing: len(missing)})
			}
		}
	}
	return incomplete, absent, nil
}

// underReplicated returns the absent DAGs that belong on this node and have too few copies.
func (c *Checker) underReplicated(ctx context.Context, absent []pins.Pin) []api.Lack {
	members, last := c.cfg.Cluster.Storing(), c.cfg.Cluster.HolderRanking()
	absent = slices.DeleteFunc(absent, func(p pins.Pin) bool {
		return !slices.Contains(pins.Replicas(p.CID, p.Copies, members, last), c.cfg.Cluster.ID())
	})
	if len(absent) == 0 {
		return nil
	}
	roots := make([]protocol.CID, len(absent))
	for i, p := range absent {
		roots[i] = p.CID
	}
	holders := c.cfg.Replicas.Find(ctx, replica.Query{Roots: roots, Among: members})
	var out []api.Lack
	for _, p := range absent {
		if len(holders[p.CID]) < min(p.Copies, len(members)) {
			out = append(out, lackOf(p, 1))
		}
	}
	return out
}

// checkPins returns the pinned DAGs of a store that have a root but are incomplete, and those whose
// root is absent.
func checkPins(ctx context.Context, store *storage.Store, now time.Time) (incomplete []api.Lack, absent []pins.Pin, err error) {
	var pinned []pins.Pin
	err = pins.Each(ctx, store.Entries(), now, func(p pins.Pin) {
		if !p.Spread && (len(pinned) == 0 || pinned[len(pinned)-1].CID != p.CID) { // the pins of a root are adjacent
			pinned = append(pinned, p)
		}
	})
	for i := 0; i < len(pinned) && err == nil; i++ {
		p := pinned[i]
		var missing []protocol.CID
		switch missing, err = store.Missing(ctx, p.CID, maxMissing); {
		case err != nil || len(missing) == 0:
		case missing[0] == p.CID:
			absent = append(absent, p)
		default:
			incomplete = append(incomplete, lackOf(p, len(missing)))
		}
	}
	if err != nil {
		return nil, nil, fmt.Errorf("checking pinned content: %w", err)
	}
	return incomplete, absent, nil
}

func lackOf(p pins.Pin, missing int) api.Lack {
	return api.Lack{CID: p.CID, For: cmp.Or(p.Path, "pinned"), Missing: missing}
}

// CheckOffline checks the store at path while its node is not running. It removes damaged blocks,
// which the node fetches again when it starts, and rebuilds a database that cannot be opened. It
// fails with storage.ErrInUse.
func CheckOffline(ctx context.Context, path string, rate int64, progress api.Progress) (out api.Checked, err error) {
	out = api.Checked{Mended: []api.Lack{}, Lost: []api.Lack{}, Stopped: true}
	store, err := storage.Open(path)
	if errors.Is(err, storage.ErrDamaged) {
		if out.Rebuilt, err = storage.Rebuild(path); err == nil {
			store, err = storage.Open(path)
		}
	}
	if err != nil {
		return out, err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	if out.Scrubbed, err = scrubStore(ctx, store, rate, nil, progress); err != nil {
		return out, err
	}
	if err := store.LookAgain(); err != nil {
		return out, err
	}
	lost, _, err := checkPins(ctx, store, time.Now())
	if out.Lost = append(out.Lost, lost...); len(out.Damaged)+len(out.Lost) > 0 || out.Rebuilt != "" {
		store.Doubt()
	}
	return out, err
}
