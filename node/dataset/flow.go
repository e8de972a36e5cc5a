package dataset

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"sync/atomic"

	"github.com/meshnode/meshnode/internal/core/task/record"
	"github.com/meshnode/meshnode/protocol"
)

// DefaultPartitions is the number of partitions of a shuffle if neither an option nor its input
// determines one.
const DefaultPartitions = 8

// Flow is a pipeline under construction. Sources such as [Text] create sets from it. It is valid
// only during one call of the function given to [Define].
type Flow struct {
	ops        []*op
	partitions int
	counters   []*Counter
	errs       []error
}

// Partitions sets the number of partitions for the flow's shuffles, if neither an option nor their
// input determines one.
func (f *Flow) Partitions(n int) { f.partitions = n }

// opKind says where an operation's elements come from.
type opKind int

const (
	narrow   opKind = iota // the same partition of its parent
	source                 // input files, or a generator
	shuffled               // one partition of its parents' shuffle
	zipped                 // the same partition of each parent
	joined                 // the concatenated partitions of its parents
	gathered               // several adjacent partitions of its parent
)

// op is an operation: the untyped part of a Set.
type op struct {
	id       int
	flow     *Flow
	name     string // the function of this package that created it
	label    string // set by Named
	at       string // the source position of the call
	elem     reflect.Type
	kind     opKind
	parents  []*op
	beside   []*op // side data that its function reads in full
	parts    int   // number of partitions; 0 if the inputs determine it
	hashed   bool  // pairs are hash-partitioned, and sorted by key within each partition
	cached   bool
	input    *input
	exchange *exchange
	width    int                // for gathered: -n to produce n partitions
	uses     int                // how often the parent is read
	needCode func() error       // prepares the encoding of elements; call it before write
	write    func(r *run) error // writes all elements as records
}

// exchange describes how the parents of a shuffled operation partition their elements.
type exchange struct {
	write   []func(r *run) error // one for each parent
	by      protocol.Partitioner
	sample  func(r *run) error // writes only keys, from which splitters are chosen
	combine func(r *run) error
	packed  bool
}

// input is what a source reads.
type input struct {
	paths  []string
	text   bool         // the files hold lines
	job    protocol.CID // the job whose result it reads
	record int64
	split  int64
	tasks  int
}

// Set is a partitioned collection of elements that is computed on demand. Sets are ordered, first
// by partition and then by position within the partition.
type Set[T any] struct {
	op   *op
	each func(r *run, emit func(T) error) error // passes all elements of the task's partition to emit
}

// Option configures an operation.
type Option func(*options)

type options struct {
	partitions int
	label      string
	split      int64
	packed     bool
	descending bool
}

// Partitions sets the number of partitions that an operation produces.
func Partitions(n int) Option { return func(o *options) { o.partitions = n } }

// Named sets the name of an operation in plans and errors.
func Named(label string) Option { return func(o *options) { o.label = label } }

// Split sets the approximate number of input bytes that one task reads.
func Split(bytes int64) Option { return func(o *options) { o.split = bytes } }

// Packed compresses the records of a shuffle.
func Packed() Option { return func(o *options) { o.packed = true } }

// Descending reverses a sort order.
func Descending() Option { return func(o *options) { o.descending = true } }

func optionsOf(list []Option) options {
	var o options
	for _, set := range list {
		set(&o)
	}
	return o
}

// partitionsOf returns the number of partitions for a shuffle of parents.
func (f *Flow) partitionsOf(o options, parents ...*op) int {
	most := 0
	for _, p := range parents {
		most = max(most, p.parts)
	}
	return cmp.Or(o.partitions, min(most, protocol.MaxPartitions), max(f.partitions, 0), DefaultPartitions)
}

// fail records an error in the pipeline, which Run reports.
func (f *Flow) fail(format string, args ...any) { f.errs = append(f.errs, fmt.Errorf(format, args...)) }

func (f *Flow) err() error { return errors.Join(f.errs...) }

// opOf creates an operation. Its parents must belong to f.
func (f *Flow) opOf(name string, kind opKind, o options, parents ...*op) *op {
	made := &op{id: len(f.ops), flow: f, name: name, label: o.label, at: callSite(), kind: kind, parents: parents, uses: 1}
	f.ops = append(f.ops, made)
	if kind == narrow {
		made.parts = parents[0].parts
	}
	for _, p := range parents {
		if p.flow != f {
			f.fail("%s reads a set of another pipeline; pass its result with From", made)
		}
	}
	if o.partitions < 0 || o.partitions > protocol.MaxPartitions {
		f.fail("%s: %d partitions, but there must be 1 to %d", made, o.partitions, protocol.MaxPartitions)
	}
	return made
}

// String names an operation in error messages.
func (o *op) String() string {
	if o.label != "" {
		return fmt.Sprintf("%q (%s at %s)", o.label, o.name, o.at)
	}
	return fmt.Sprintf("%s at %s", o.name, o.at)
}

// short returns the operation's name in plans.
func (o *op) short() string { return cmp.Or(o.label, o.name) }

// callSite returns the position of the nearest caller outside this package.
func callSite() string {
	var pcs [16]uintptr
	frames := runtime.CallersFrames(pcs[:runtime.Callers(3, pcs[:])])
	for {
		f, more := frames.Next()
		if !strings.HasPrefix(f.Function, thisPackage) || strings.HasSuffix(f.File, "_test.go") {
			return fmt.Sprintf("%s:%d", filepath.Base(f.File), f.Line)
		}
		if !more {
			return "?"
		}
	}
}

var thisPackage = reflect.TypeFor[Flow]().PkgPath() + "."

// flowOf returns the flow of an operation. It panics for the zero Set.
func flowOf(o *op) *Flow {
	if o == nil {
		panic("use of a zero Set")
	}
	return o.flow
}

// setOf returns the Set for an operation.
func setOf[T any](o *op, each func(r *run, emit func(T) error) error) Set[T] {
	s := Set[T]{o, each}
	o.elem = reflect.TypeFor[T]()
	var records recordCodec[T]
	var known bool
	o.needCode = func() (err error) {
		if known {
			return nil
		}
		if records, err = recordsOf[T](); err != nil {
			return fmt.Errorf("the output of %s: %w", o, err)
		}
		known = true
		return nil
	}
	o.write = func(r *run) error {
		var to record.Record
		return s.each(r, func(v T) error {
			if err := records.append(&to, v); err != nil {
				return fmt.Errorf("encoding the output of %s: %w", o, err)
			}
			return r.out.Write(to)
		})
	}
	s.each = func(r *run, emit func(T) error) error {
		if r.stage.reads != o {
			return each(r, emit)
		}
		return records.each(r, emit)
	}
	return s
}

// Counter counts events in the functions of a pipeline. Each task's count is added to the job when
// the task finishes.
type Counter struct {
	name string
	n    atomic.Int64
}

// Counter returns a named counter for the functions of this flow. [Result.Counters] returns the
// totals.
func (f *Flow) Counter(name string) *Counter {
	if name == "" || len(name) > protocol.MaxCounterName || strings.ContainsAny(name, ",\r\n") {
		f.fail("a counter's name must have 1 to %d bytes and no commas or newlines, not %q", protocol.MaxCounterName, name)
	}
	c := &Counter{name: name}
	f.counters = append(f.counters, c)
	return c
}

// Add adds n to the counter. It is safe for concurrent use.
func (c *Counter) Add(n int64) { c.n.Add(n) }
