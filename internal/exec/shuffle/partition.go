package shuffle

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
)

// Partitioner says which partition a record belongs to. It is a pure function:
// nodes of all versions must agree on it. [Hash], [Range], [Spread] and [Deal]
// are all there are.
type Partitioner interface {
	// of is the partition, among n, of record number j of its task.
	of(key, order []byte, j, n int) int
	// needs is how many partitions there must be at least.
	needs() int
}

// Hash puts a key where PartitionOf does.
type Hash struct{}

func (Hash) of(key, _ []byte, _, n int) int { return PartitionOf(key, n) }
func (Hash) needs() int                     { return 1 }

// The parameters of FNV-1a with 64 bits, see
// https://www.rfc-editor.org/rfc/rfc9923.
const (
	fnvOffset = 14695981039346656037
	fnvPrime  = 1099511628211
)

// PartitionOf is the partition of key among partitions, which is at least 1. It
// is FNV-1a with 64 bits, finalised as MurmurHash3 does since the low bits of
// FNV depend on the low bits of the key alone, modulo the number of partitions.
// It never changes: nodes of all versions must agree on it.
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

// Range cuts the keys at splitters: partition i takes the keys k with
// splitters[i-1] <= k < splitters[i], so that partitions one after another are
// one sorted whole.
type Range struct {
	splitters [][]byte
	prefixes  []uint64
	first     []int // of the splitters that equal this one
}

// NewRange cuts at splitters, which are sorted and may repeat, and which it
// keeps. There are as many partitions and one, or more, which stay empty. It
// fails with ErrSplitters.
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
			return nil, fmt.Errorf("%w: %.40q stands before %.40q", ErrSplitters, splitters[i-1], s)
		case c == 0:
			r.first[i] = r.first[i-1]
		}
	}
	return r, nil
}

func (r *Range) of(key, _ []byte, _, _ int) int { return r.upTo(key) }
func (r *Range) needs() int                     { return len(r.splitters) + 1 }

// upTo is the number of splitters that are key or less.
func (r *Range) upTo(key []byte) int {
	prefix := prefixOf(key)
	begin, end := 0, len(r.prefixes)
	for begin < end {
		m := int(uint(begin+end) / 2)
		if p := r.prefixes[m]; p < prefix || p == prefix && bytes.Compare(r.splitters[m], key) <= 0 {
			begin = m + 1
		} else {
			end = m
		}
	}
	return begin
}

// Spread is a Range that shares a key that is a splitter among the partitions on
// both sides of it, and among those between where it is several splitters: it is
// so frequent that one partition of it would be a giant. The map tasks are what
// is shared, the first of them to the first partition. Since records of equal
// rank stand in the order of their tasks, partitions one after another still are
// one sorted whole. Of records of a shared key only those without an order are;
// the others belong behind them, where a Range has them.
//
// Splitters that are quantiles of a sample leave room for about half as much in
// the first and the last of these partitions as in those between, which is how
// they are shared; equal shares, or sharing only what is two splitters, make the
// largest partition larger.
type Spread struct {
	r           *Range
	task, tasks int64
}

// NewSpread spreads the records of one map task, of tasks. It fails with
// ErrSplitters as NewRange does, and if there is no such task.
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
	// The middle of the task's share of [0, 1), times the number of equal
	// splitters, rounded: both ends get half of what those between get.
	equal := int64(end - begin)
	return begin + int((equal*(2*s.task+1)+s.tasks)/(2*s.tasks))
}

func (s *Spread) needs() int { return s.r.needs() }

// Deal deals records out one by one, whatever their keys, for partitions of
// equal length: record j of task i goes to partition i+j, modulo their number.
// It is for what is Unsorted.
type Deal struct {
	Task int // i, so that not all tasks begin with the same partition
}

func (d Deal) of(_, _ []byte, j, n int) int { return int((uint(d.Task) + uint(j)) % uint(n)) }
func (Deal) needs() int                     { return 1 }
