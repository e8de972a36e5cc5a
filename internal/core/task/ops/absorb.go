package ops

import (
	"github.com/meshnode/meshnode/internal/core/task/absorb"
	"github.com/meshnode/meshnode/internal/core/task/record"
	"github.com/meshnode/meshnode/internal/core/task/shuffle"
)

// NewAbsorber returns a hash table that does most of a combiner's work before its input is sorted,
// or nil if the operation has none. The combiner must still run, and its output is the same as
// without the table, whatever the table's size. The table takes about memory bytes.
func NewAbsorber(combiner string, args []byte, f record.Format, memory int64) shuffle.Absorber {
	s, _ := parse(combiner, args) // the combiner reports invalid arguments
	switch s := s.(type) {
	case *sum:
		if f == record.Lines {
			return absorb.Sums(memory)
		}
	case *Distinct:
		if f == s.Format {
			return absorb.Distinct(f, memory)
		}
	}
	return nil
}
