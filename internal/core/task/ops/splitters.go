package ops

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"slices"
	"strconv"

	"github.com/meshnode/meshnode/internal/core/task/record"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxPick bounds the keys that one task samples.
	maxPick = 1 << 20
	// maxSplitter bounds the length of a splitter. A truncated key divides the records just as
	// well, unless many keys share their first 1 KiB.
	maxSplitter = 1 << 10
	// keyCost is the memory overhead of a key.
	keyCost = 48
)

// Pick samples keys for Splitters.
type Pick struct {
	Max    int           `json:"max"`
	Format record.Format `json:"format"`
}

func (p *Pick) check() error {
	if p.Max < 1 || p.Max > maxPick {
		return fmt.Errorf("max is %d: it must be from 1 to %d", p.Max, maxPick)
	}
	return nil
}

// run samples keys uniformly with a reservoir (algorithm R of https://doi.org/10.1145/3147.3165).
func (p *Pick) run(t Task, out *output, _ io.Writer) error {
	rng := t.rng("pick", 0)
	var kept [][]byte
	var n, held int64
	err := t.eachRecord(p.Format, func(r record.Record) error {
		n++
		at := len(kept)
		if at == p.Max {
			if at = int(min(rng.at(n)%uint64(n), uint64(p.Max))); at == p.Max {
				return nil
			}
			held -= int64(len(kept[at])) + keyCost
		} else {
			kept = append(kept, nil)
		}
		kept[at] = bytes.Clone(r.Key[:min(len(r.Key), maxSplitter)])
		if held += int64(len(kept[at])) + keyCost; held > t.Memory {
			return fmt.Errorf("%d sampled keys exceed the memory limit of %d bytes: lower max", len(kept), t.Memory)
		}
		return nil
	})
	if err != nil {
		return err
	}
	slices.SortFunc(kept, bytes.Compare)
	for i, key := range kept {
		// The weights differ by at most one and add up to the number of records.
		weight := share(n, i+1, len(kept)) - share(n, i, len(kept))
		if err := out.record(p.Format, record.Record{Key: key, Value: strconv.AppendInt(nil, weight, 10)}); err != nil {
			return err
		}
	}
	return nil
}

// share returns n*i/of without overflow, for i <= of.
func share(n int64, i, of int) int64 {
	hi, lo := bits.Mul64(uint64(n), uint64(i))
	q, _ := bits.Div64(hi, lo, uint64(of)) // n*i/of is at most n, so it fits
	return int64(q)
}

// Splitters divides the sampled keys into ranges.
type Splitters struct {
	Partitions int           `json:"partitions"`
	Format     record.Format `json:"format"`
}

func (s *Splitters) check() error { return checkPartitions(s.Partitions) }

func checkPartitions(n int) error {
	if n < 1 || n > protocol.MaxPartitions {
		return fmt.Errorf("partitions is %d: it must be from 1 to %d", n, protocol.MaxPartitions)
	}
	return nil
}

// weighted is a sampled key and the number of records that it represents.
type weighted struct {
	key    []byte
	weight int64
}

// run writes the weighted quantiles: splitter i of p is the smallest key whose cumulative weight
// exceeds i/p of the total.
func (s *Splitters) run(t Task, out *output, _ io.Writer) error {
	all, total, err := s.read(t)
	if err != nil {
		return err
	}
	slices.SortStableFunc(all, func(a, b weighted) int { return bytes.Compare(a.key, b.key) })
	at, sum := -1, int64(0)
	for i := 1; i < s.Partitions; i++ {
		for at < len(all)-1 && (at < 0 || sum <= share(total, i, s.Partitions)) {
			at++
			sum += all[at].weight
		}
		var key []byte // without records, any key will do
		if at >= 0 {
			key = all[at].key
		}
		if err := out.record(record.Pairs, record.Record{Key: key}); err != nil {
			return err
		}
	}
	return nil
}

func (s *Splitters) read(t Task) (all []weighted, total int64, err error) {
	held := int64(0)
	err = t.eachRecord(s.Format, func(r record.Record) (err error) {
		one := weighted{bytes.Clone(r.Key[:min(len(r.Key), maxSplitter)]), 1}
		if len(r.Value) > 0 {
			one.weight, err = strconv.ParseInt(string(r.Value), 10, 64)
		}
		if err != nil || one.weight < 0 || one.weight > protocol.MaxBytes-total {
			return fmt.Errorf("%.40q is not a weight: the input must come from the pick operation", r.Value)
		}
		all, total = append(all, one), total+one.weight
		if held += int64(len(one.key)) + keyCost; held > t.Memory {
			return fmt.Errorf("the sampled keys exceed the memory limit of %d bytes: pick fewer in each task", t.Memory)
		}
		return nil
	})
	return all, total, err
}

// ReadSplitters reads the output of the splitters operation: fewer than protocol.MaxPartitions
// sorted keys of at most 1 KiB. It returns an error for any other input.
//
// A record's partition is the number of splitters that are not greater than its key. A repeated
// splitter marks a key with too many records for one partition. If their order does not matter,
// those records may also go to earlier partitions, down to the number of smaller splitters.
func ReadSplitters(r io.Reader) (keys [][]byte, err error) {
	err = newSource("splitters", record.Pairs, r).each(func(r record.Record) error {
		switch {
		case len(keys) == protocol.MaxPartitions-1 || len(r.Key) > maxSplitter || len(r.Order)+len(r.Value) > 0:
			return errors.New("the input does not come from the splitters operation")
		case len(keys) > 0 && bytes.Compare(keys[len(keys)-1], r.Key) > 0:
			return errors.New("splitters are not in order")
		}
		keys = append(keys, bytes.Clone(r.Key))
		return nil
	})
	return keys, err
}
