package ops

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"strings"
	"unicode"

	"github.com/meshnode/meshnode/internal/core/task/record"
	"github.com/meshnode/meshnode/internal/core/task/shuffle"
	"github.com/meshnode/meshnode/internal/core/task/sortkey"
)

// Hadoop partitions and sorts a Hadoop Streaming mapper's output by fields of its keys.
type Hadoop struct {
	Separator  string `json:"separator"`
	Fields     int    `json:"fields"`
	Between    string `json:"between"`
	Within     string `json:"within"`
	Partition  string `json:"partition"`
	Sort       string `json:"sort"`
	Partitions int    `json:"partitions"`

	parts []*sortkey.Keys // extract the fields that select the partition
	sort  *sortkey.Keys   // nil to sort keys bytewise
}

func (h *Hadoop) check() (err error) {
	h.Separator = cmp.Or(h.Separator, "\t")
	h.Between = cmp.Or(h.Between, "\t")
	h.Within = cmp.Or(h.Within, "\t")
	h.Fields = max(1, h.Fields)
	if err := checkPartitions(h.Partitions); err != nil {
		return err
	}
	for option := range strings.FieldsSeq(h.Partition) {
		if !strings.HasPrefix(option, "-k") {
			return fmt.Errorf("partition has %q: each option must have the form -kFIELD[.BYTE][,FIELD[.BYTE]], as in -k1,2", option)
		}
		option = strings.TrimRightFunc(option, unicode.IsLetter) // ordering options do not affect partitioning
		keys, err := sortkey.Parse(append(sortkey.Hadoop(option, h.Within), "-s"))
		if err != nil {
			return fmt.Errorf("partition: %w", err)
		}
		h.parts = append(h.parts, keys)
	}
	if h.Sort != "" {
		if h.sort, err = sortkey.Parse(append(sortkey.Hadoop(h.Sort, h.Within), "-s")); err != nil {
			return fmt.Errorf("sort: %w", err)
		}
	}
	return nil
}

func (h *Hadoop) run(t Task, out *output, _ io.Writer) error {
	routes := routesTo(h.Partitions)
	var r record.Record
	var text []byte
	return t.eachRow(func(line []byte) error {
		key, value, whole := h.cut(line)
		r.Key = routes[h.partitionOf(key, &text)]
		r.Order = append(r.Order[:0], key...)
		if h.sort != nil {
			r.Order = h.sort.Append(r.Order[:0], key)
		}
		r.Value = append(r.Value[:0], key...)
		if !whole {
			r.Value = append(append(r.Value, h.Between...), value...)
		}
		return out.record(record.Pairs, r)
	})
}

// cut splits a line into its key, which is the first h.Fields fields, and its value. If there are
// no further fields, the whole line is the key.
func (h *Hadoop) cut(line []byte) (key, value []byte, whole bool) {
	at := 0
	for n := 1; ; n++ {
		i := bytes.Index(line[at:], []byte(h.Separator))
		if i < 0 {
			return line, nil, true
		}
		at += i
		if n == h.Fields {
			return line[:at], line[at+len(h.Separator):], false
		}
		at += len(h.Separator)
	}
}

// partitionOf returns the partition that Hadoop's KeyFieldBasedPartitioner chooses for a key. It
// applies Java's string hash to the bytes of the fields.
func (h *Hadoop) partitionOf(key []byte, buf *[]byte) int {
	hash := int32(0)
	add := func(text []byte) {
		for _, b := range text {
			hash = 31*hash + int32(int8(b)) // Java's bytes are signed
		}
	}
	if len(h.parts) == 0 {
		add(key)
	}
	for _, part := range h.parts {
		*buf = part.Append((*buf)[:0], key)
		add(*buf)
	}
	return int(hash&0x7fffffff) % h.Partitions
}

// routesTo returns n keys that a hash shuffle sends to partitions 0 to n-1. All records of a
// partition get the same key, so they are sorted by their order alone.
func routesTo(n int) [][]byte {
	routes := make([][]byte, n)
	for i, found := uint64(0), 0; found < n; i++ {
		key := binary.AppendUvarint(nil, i)
		if p := shuffle.PartitionOf(key, n); routes[p] == nil {
			routes[p] = key
			found++
		}
	}
	return routes
}
