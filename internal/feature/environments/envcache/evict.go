package envcache

import (
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxBytes is the size above which the least recently used entries are removed. The node and each tenant
	// that has entries add this much to the limit.
	maxBytes = 10 << 30
	// An entry must leave a sixteenth of the disk free for the store and for tasks, up to maxSpare.
	spareShare = 16
	maxSpare   = 256 << 20
)

// Trim removes garbage, and then unused entries until the cache is within its limit.
func (c Cache) Trim() error { return c.trimTo(maxBytes) }

// MakeSpace makes sure that the disk has needed more bytes for an entry that is being installed. It
// removes unused entries if that is enough, and fails otherwise.
func (c Cache) MakeSpace(needed int64) error {
	space, err := disk.SpaceOf(c.nodeDir)
	if err != nil {
		return err
	}
	needed += min(space.Total/spareShare, maxSpare)
	missing := needed - space.Free
	if missing <= 0 {
		return nil
	}
	packages, err := c.byAge()
	if err != nil {
		return err
	}
	missing -= c.sweepPools().freed
	unused := slices.DeleteFunc(packages, func(p Package) bool { return p.InUse })
	if totalBytes(unused) < missing || c.evict(unused, missing) < missing {
		err := fmt.Errorf("it needs more space, and the disk has only %s free; meshnode df shows what takes the space, and how to free it",
			quantity.FormatBytes(space.Free))
		return cause.Mark(err, disk.ErrFull)
	}
	return nil
}

// Roots returns the file sets with which trees share their files. Removing those from the store would free nothing.
func (c Cache) Roots() (roots []protocol.CID) {
	entries, _ := c.entries() // a tree outlasts its blocks
	for _, e := range entries {
		if e.tree && digestPattern.MatchString(e.name) {
			roots = append(roots, readDescription(c.pathOf(e)).Sets...)
		}
	}
	return roots
}

// Yield removes unused trees until the others share at most limit bytes with the store. It reports whether a
// collection may now free more.
func (c Cache) Yield(limit int64) bool {
	packages, _ := c.byAge() // without them, nothing is freed
	sharing := slices.DeleteFunc(packages, func(p Package) bool { return p.Sandbox == "" })
	return totalBytes(sharing) > limit && c.evict(sharing, c.sweepPools().stored-limit) > 0
}

func (c Cache) trimTo(share int64) error {
	packages, err := c.byAge()
	if err != nil {
		return err
	}
	owners := map[string]bool{}
	for _, p := range packages {
		owners[p.Sandbox] = true
	}
	limit := share * int64(len(owners))
	if totalBytes(packages) > limit { // only then is it worth counting each file once
		pooled := c.sweepPools()
		c.evict(packages, ownBytes(packages)+pooled.own+pooled.stored-limit)
	}
	return nil
}

// byAge removes garbage, and returns the entries that no tenant can write, least recently used first.
func (c Cache) byAge() ([]Package, error) {
	_ = c.Sweep() // garbage only costs space
	packages, err := c.all()
	packages = slices.DeleteFunc(packages, func(p Package) bool { return p.Sandbox != "" && !p.tree })
	slices.SortFunc(packages, func(a, b Package) int { return a.LastUsed.Compare(b.LastUsed) })
	return packages, err
}

// evict removes unused packages, in order, until it has freed the wanted bytes.
func (c Cache) evict(packages []Package, wanted int64) (freed int64) {
	var unswept int64 // the most that a sweep of the pools would add
	for _, p := range packages {
		if freed >= wanted || c.Remove(p) != nil {
			continue
		}
		freed += p.Bytes - p.pooled
		unswept += p.pooled
		if unswept > 0 && freed+unswept >= wanted {
			freed += c.sweepPools().freed
			unswept = 0
		}
	}
	if unswept > 0 {
		freed += c.sweepPools().freed
	}
	return freed
}

// FreePooled removes the files that only removed trees had, and returns the size of those that the store lacks.
func (c Cache) FreePooled() int64 {
	u := c.sweepPools()
	return u.freed - u.uncollected
}

// totalBytes counts a file for each tree that has it.
func totalBytes(packages []Package) (total int64) {
	for _, p := range packages {
		total += p.Bytes
	}
	return total
}

// ownBytes leaves out the files of the pools.
func ownBytes(packages []Package) (total int64) {
	for _, p := range packages {
		total += min(max(0, p.Bytes-p.pooled), maxClaimed)
	}
	return total
}
