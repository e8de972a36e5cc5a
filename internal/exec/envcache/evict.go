package envcache

import (
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/sys/disk"
)

const (
	// maxBytes is the size above which the least recently used entries are removed.
	maxBytes = 10 << 30
	// An image must leave a sixteenth of the disk free for the store and for tasks, up to maxSpare.
	spareShare = 16
	maxSpare   = 256 << 20
)

// Trim removes garbage, and then unused entries until the cache is within its limit.
func (c Cache) Trim() error { return c.trimTo(maxBytes) }

// makeRoom is like Trim, but leaves room for needed more bytes. It fails if the disk lacks them.
func (c Cache) makeRoom(needed int64) error {
	if err := c.trimTo(maxBytes - needed); err != nil {
		return err
	}
	if space, err := disk.SpaceOf(c.path("", "")); err == nil && space.Free < needed {
		return errNoSpace(quantity.FormatBytes(needed), space)
	}
	return nil
}

// MakeSpace makes sure that the disk has needed more bytes for an entry that is being installed. It
// removes unused entries if that is enough, and fails otherwise.
func (c Cache) MakeSpace(needed int64) error {
	space, err := disk.SpaceOf(c.path("", ""))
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
	unused := slices.DeleteFunc(packages, func(p Package) bool { return p.InUse })
	if totalBytes(unused) < missing || c.evict(unused, missing) < missing {
		return errNoSpace("more space", space) // the rest of the entry has an unknown size
	}
	return nil
}

func errNoSpace(needed string, space disk.Space) error {
	return fmt.Errorf("it needs %s, and the disk has only %s free; meshnode df shows what takes the space, and how to free it",
		needed, quantity.FormatBytes(space.Free))
}

func (c Cache) trimTo(limit int64) error {
	packages, err := c.byAge()
	if err != nil {
		return err
	}
	c.evict(packages, totalBytes(packages)-limit)
	return nil
}

// byAge removes garbage, and returns the entries of the node's own cache, least recently used first.
func (c Cache) byAge() ([]Package, error) {
	_ = c.Sweep() // garbage only costs space
	packages, err := c.all()
	packages = slices.DeleteFunc(packages, func(p Package) bool { return p.Sandbox != "" })
	slices.SortFunc(packages, func(a, b Package) int { return a.LastUsed.Compare(b.LastUsed) })
	return packages, err
}

// evict removes unused packages, in order, until it has freed the wanted bytes.
func (c Cache) evict(packages []Package, wanted int64) (freed int64) {
	for _, p := range packages {
		if freed < wanted && c.Remove(p) == nil {
			freed += p.Bytes
		}
	}
	return freed
}

func totalBytes(packages []Package) (total int64) {
	for _, p := range packages {
		total += p.Bytes
	}
	return total
}
