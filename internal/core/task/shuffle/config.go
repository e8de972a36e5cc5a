package shuffle

import (
	"cmp"
	"fmt"

	"github.com/meshnode/meshnode/internal/core/task/record"
)

// Config describes how a shuffle partitions and sorts records.
type Config struct {
	Format     record.Format
	Partitions int         // at least 1, at most MaxPartitions
	Partition  Partitioner // nil means Hash
	// Unsorted keeps the records of each partition in arrival order. The output of several tasks is
	// then combined with Concat instead of a Merger.
	Unsorted bool
	// Memory is a Sorter's budget in bytes; 0 means DefaultMemory. A Sorter also uses small buffers
	// and a few times the size of its longest record.
	Memory int64
	// Absorber, if set, sees each record before a Sorter buffers it. It needs sorted partitions that
	// depend only on the key.
	Absorber Absorber
}

// An Absorber combines records before they are sorted, so that fewer need sorting.
type Absorber interface {
	// Absorb reports whether it has taken a framed record. It must not retain the slice.
	Absorb(framed []byte) bool
	// Drain emits framed records that stand for those that were taken.
	Drain(emit func(framed []byte) error) error
}

// MaxPartitions bounds the partitions of a Sorter.
const MaxPartitions = 1 << partitionBits

// checked validates c and fills in the defaults.
func (c Config) checked() (Config, error) {
	c.Memory = cmp.Or(c.Memory, DefaultMemory)
	if c.Partition == nil {
		c.Partition = Hash{}
	}
	if c.Partitions < 1 || c.Partitions > MaxPartitions {
		return c, fmt.Errorf("%d partitions: there must be 1 to %d", c.Partitions, MaxPartitions)
	}
	if n := c.Partition.needs(); n > c.Partitions {
		return c, fmt.Errorf("the partitioner needs %d partitions, but there are only %d", n, c.Partitions)
	}
	return c, nil
}
