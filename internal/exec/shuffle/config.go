package shuffle

import (
	"fmt"

	"github.com/meshnode/meshnode/internal/exec/record"
)

// Config says what a shuffle makes of records.
type Config struct {
	Format     record.Format
	Partitions int         // at least 1, at most MaxPartitions
	Partition  Partitioner // nil is Hash
	// Unsorted has all records rank equally: a partition keeps them in the
	// order in which they came, and Concat, not a Merger, joins what several
	// tasks have of it.
	Unsorted bool
	// Memory is how many bytes a Sorter holds; 0 is DefaultMemory. It takes a
	// few times its longest record beyond them, and small buffers.
	Memory int64
}

// MaxPartitions bounds the partitions of a Sorter.
const MaxPartitions = 1 << partitionBits

// checked is c with what zero values mean, or what is wrong with it.
func (c Config) checked() (Config, error) {
	if c.Memory == 0 {
		c.Memory = DefaultMemory
	}
	if c.Partition == nil {
		c.Partition = Hash{}
	}
	if c.Partitions < 1 || c.Partitions > MaxPartitions {
		return c, fmt.Errorf("%d partitions: there are 1 to %d", c.Partitions, MaxPartitions)
	}
	if n := c.Partition.needs(); n > c.Partitions {
		return c, fmt.Errorf("the partitioner makes %d partitions, of which there are %d", n, c.Partitions)
	}
	return c, nil
}
