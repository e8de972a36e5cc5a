package ops

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"slices"
	"strconv"

	"github.com/meshnode/meshnode/internal/exec/record"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxPick bounds the keys that one task picks.
	maxPick = 1 << 20
	// maxSplitter bounds a key that divides others: one that is cut does it as
	// well, unless many keys begin with the same 1 KiB.
	maxSplitter = 1 << 10
	// keyCost is what a key takes in memory besides its bytes.
	keyCost = 48
)

type pick struct {
	Max    int    `json:"max"`
	Format format `json:"format"`
}

func (p *pick) check() error {
	if p.Max < 1 || p.Max > maxPick {
		return fmt.Errorf("max is %d: it is how many keys are picked of a task's, from 1 to %d", p.Max, maxPick)
	}
	return nil
}

// run keeps each key with the same chance (algorithm R of
// https://doi.org/10.1145/3147.3165).
func (p *pick) run(t Task, out, _ io.Writer) error {
	in, err := t.source(p.Format)
	if err != nil {
		return err
	}
	dice := t.dice("pick", 0)
	var kept [][]byte
	held := int64(0)
	for r, err := range in.all() {
		if err != nil {
			return err
		}
		at := len(kept)
		if at == p.Max {
			if at = int(min(dice.roll(in.n)%uint64(in.n), uint64(p.Max))); at == p.Max {
				continue
			}
			held -= int64(len(kept[at])) + keyCost
		} else {
			kept = append(kept, nil)
		}
		kept[at] = bytes.Clone(r.Key[:min(len(r.Key), maxSplitter)])
		if held += int64(len(kept[at])) + keyCost; held > t.Memory {
			return in.fail(fmt.Errorf("the keys picked so far, %d, take more than the %d bytes of memory: lower max", len(kept), t.Memory))
		}
	}
	slices.SortFunc(kept, bytes.Compare)
	w := record.NewWriter(record.Format(p.Format), out)
	for i, key := range kept {
		// Shares of all records that differ by one at most, and add up to them.
		stands := share(in.n, i+1, len(kept)) - share(in.n, i, len(kept))
		if err := w.Write(record.Record{Key: key, Value: strconv.AppendInt(nil, stands, 10)}); err != nil {
			return err
		}
	}
	return w.Flush()
}

// share is n*i/of, for i up to of.
func share(n int64, i, of int) int64 {
	hi, lo := bits.Mul64(uint64(n), uint64(i))
	q, _ := bits.Div64(hi, lo, uint64(of)) // n*i/of is at most n, so it fits
	return int64(q)
}

type splitters struct {
	Partitions int    `json:"partitions"`
	Format     format `json:"format"`
}

func (s *splitters) check() error {
	if s.Partitions < 1 || s.Partitions > protocol.MaxPartitions {
		return fmt.Errorf("partitions is %d: from 1 to %d", s.Partitions, protocol.MaxPartitions)
	}
	return nil
}

// weighted is a key that stands for so many records.
type weighted struct {
	key    []byte
	stands int64
}

// run writes as splitter i of p the least key up to which there are more than i of
// p parts of all records.
func (s *splitters) run(t Task, out, _ io.Writer) error {
	all, total, err := s.read(t)
	if err != nil {
		return err
	}
	slices.SortStableFunc(all, func(a, b weighted) int { return bytes.Compare(a.key, b.key) })
	w := record.NewWriter(record.Pairs, out)
	at, sum := -1, int64(0)
	for i := 1; i < s.Partitions; i++ {
		for at < len(all)-1 && (at < 0 || sum <= share(total, i, s.Partitions)) {
			at++
			sum += all[at].stands
		}
		var key []byte // of no records at all: any key divides them
		if at >= 0 {
			key = all[at].key
		}
		if err := w.Write(record.Record{Key: key}); err != nil {
			return err
		}
	}
	return w.Flush()
}

func (s *splitters) read(t Task) (all []weighted, total int64, err error) {
	in, err := t.source(s.Format)
	if err != nil {
		return nil, 0, err
	}
	held := int64(0)
	for r, err := range in.all() {
		if err != nil {
			return nil, 0, err
		}
		one := weighted{bytes.Clone(r.Key[:min(len(r.Key), maxSplitter)]), 1}
		if len(r.Value) > 0 {
			one.stands, err = strconv.ParseInt(string(r.Value), 10, 64)
		}
		if err != nil || one.stands < 0 || one.stands > protocol.MaxBytes-total {
			return nil, 0, in.fail(fmt.Errorf("%.40q is not how many records a key stands for: it is what the operation pick gives", r.Value))
		}
		all = append(all, one)
		total += one.stands
		if held += int64(len(one.key)) + keyCost; held > t.Memory {
			return nil, 0, in.fail(fmt.Errorf("the keys picked take more than the %d bytes of memory: pick fewer of each task", t.Memory))
		}
	}
	return all, total, nil
}

// ReadSplitters reads what the operation splitters gave: keys in order, none longer
// than 1 KiB, and fewer than protocol.MaxPartitions. A record belongs to the
// partition whose number is how many of them are not greater than its key. A key
// that occurs among them several times has more records than a partition should:
// where their order does not matter, those may go to any partition from the number
// of the keys that are less, on to that one. It fails for anything else, and as r
// does.
func ReadSplitters(r io.Reader) ([][]byte, error) {
	var keys [][]byte
	in := newSource("splitters", format(record.Pairs), r)
	for r, err := range in.all() {
		switch {
		case err != nil:
			return nil, err
		case len(keys) == protocol.MaxPartitions-1 || len(r.Key) > maxSplitter || len(r.Order)+len(r.Value) > 0:
			return nil, in.fail(errors.New("this is not what the operation splitters gives"))
		case len(keys) > 0 && bytes.Compare(keys[len(keys)-1], r.Key) > 0:
			return nil, in.fail(errors.New("splitters are not in order"))
		}
		keys = append(keys, bytes.Clone(r.Key))
	}
	return keys, nil
}
