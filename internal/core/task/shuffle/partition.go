package shuffle

import (
	"bytes"
	"errors"
	"fmt"
	"math/bits"
	"slices"
)

// Partitioner assigns records to partitions. It is a pure function on which nodes of all versions
// must agree. The implementations are [Hash], [Range], [Spread], [Deal] and [Index].
type Partitioner interface {
	// of returns the partition, out of n, for record j of a task.
	of(key, order []byte, j, n int) int
	// needs returns the minimum number of partitions.
	needs() int
}

// Hash partitions keys with PartitionOf.
type Hash struct{}

func (Hash) of(key, _ []byte, _, n int) int { return PartitionOf(key, n) }
func (Hash) needs() int                     { return 1 }

// The parameters of 64-bit FNV-1a; see https://www.rfc-editor.org/rfc/rfc9923.
const (
	fnvOffset = 14695981039346656037
	fnvPrime  = 1099511628211
)

// PartitionOf returns the partition of key. The number of partitions must be at least 1. The hash
// is 64-bit FNV-1a followed by MurmurHash3's finalizer, because the low bits of FNV depend only on
// the low bits of the key's bytes. It must never change, since nodes of all versions must agree on
// it.
func PartitionOf(key []byte, partitions int) int {
	if partitions == 1 {
		return 0
	}
	h := uint64(fnvOffset)
	for _, b := range key {
		h = (h ^ uint64(b)) * fnvPrime
	}
	h = (h ^ h>>33) * 0xff51afd7ed558ccd
	h = (h ^ h>>33) * 0xc4ceb9fe1a85ec53
	h ^= h >> 33
	return int(h % uint64(partitions))
}

// ErrSplitters is returned for splitters that are not sorted.
var ErrSplitters = errors.New("splitters are not in order")

// Range partitions keys by splitters. Partition i gets the keys k with splitters[i-1] <= k <
// splitters[i], so the concatenated partitions are sorted.
type Range struct {
	splitters [][]byte
	prefixes  []uint64
	first     []int // the index of the first splitter that equals each one
}

// NewRange returns a Range that retains splitters, which must be sorted and may repeat. It needs
// len(splitters)+1 partitions; any further ones stay empty. It returns ErrSplitters for unsorted
// splitters.
func NewRange(splitters [][]byte) (*Range, error) {
	r := &Range{splitters: splitters, prefixes: make([]uint64, len(splitters)), first: make([]int, len(splitters))}
	for i, s := range splitters {
		r.prefixes[i] = prefixOf(slices.Clip(s))
		r.first[i] = i
		if i == 0 {
			continue
		}
		switch c := bytes.Compare(splitters[i-1], s); {
		case c > 0:
			return nil, fmt.Errorf("%w: %.40q precedes %.40q", ErrSplitters, splitters[i-1], s)
		case c == 0:
			r.first[i] = r.first[i-1]
		}
	}
	return r, nil
}

func (r *Range) of(key, _ []byte, _, _ int) int { return r.upTo(key) }
func (r *Range) needs() int                     { return len(r.splitters) + 1 }

// upTo returns the number of splitters that are less than or equal to key.
func (r *Range) upTo(key []byte) int {
	prefix := prefixOf(key)
	begin, end := countBelow(r.prefixes, prefix), len(r.prefixes)
	if begin == end || r.prefixes[begin] > prefix {
		return begin
	}

	for begin < end {
		m := int(uint(begin+end) / 2)
		if r.prefixes[m] == prefix && bytes.Compare(r.splitters[m], key) <= 0 {
			begin = m + 1
		} else {
			end = m
		}
	}
	return begin
}

// countBelow returns how many of the sorted numbers are less than x. No branch depends on x, because the processor
// would mispredict half of them.
func countBelow(sorted []uint64, x uint64) int {
	count := 0
	for n := len(sorted); n > 0; n /= 2 {
		_, isBelow := bits.Sub64(sorted[count+n/2], x, 0)
		count += int(isBelow) * (n - n/2)
	}
	return count
}

// Spread is a Range that balances frequent keys. A key that equals one or more splitters is spread
// over the partitions on both sides of them and between them. Each map task sends the key to one
// partition, and earlier tasks choose earlier partitions. Records of equal rank are merged in task
// order, so the concatenated partitions are still sorted. Only records without an order are spread.
// The others sort after them and go where a Range puts them.
//
// If the splitters are quantiles of a sample, the first and last of these partitions have about
// half as much room as those in between, so they get half the share. Equal shares, or spreading
// only repeated splitters, would enlarge the largest partition.
type Spread struct {
	r           *Range
	task, tasks int64
}

// NewSpread returns the partitioner for one of the map tasks. It returns ErrSplitters as NewRange
// does, and an error if task is out of range.
func NewSpread(splitters [][]byte, task, tasks int) (*Spread, error) {
	if task < 0 || task >= tasks {
		return nil, fmt.Errorf("task %d of %d", task, tasks)
	}
	r, err := NewRange(splitters)
	if err != nil {
		return nil, err
	}
	return &Spread{r: r, task: int64(task), tasks: int64(tasks)}, nil
}

func (s *Spread) of(key, order []byte, _, _ int) int {
	end := s.r.upTo(key)
	if end == 0 || len(order) > 0 || !bytes.Equal(key, s.r.splitters[end-1]) {
		return end
	}
	begin := s.r.first[end-1]
	// Scale the midpoint of the task's share of [0, 1) by the number of equal splitters, and round.
	// The two outer partitions get half the share of the inner ones.
	equal := int64(end - begin)
	return begin + int((equal*(2*s.task+1)+s.tasks)/(2*s.tasks))
}

func (s *Spread) needs() int { return s.r.needs() }

// Deal distributes records round-robin, regardless of their keys. Record j of task i goes to
// partition i+j, modulo the number of partitions. It is meant for Unsorted shuffles.
type Deal struct {
	Task int // i, so that tasks start at different partitions
}

func (d Deal) of(_, _ []byte, j, n int) int { return int((uint(d.Task) + uint(j)) % uint(n)) }
func (Deal) needs() int                     { return 1 }
