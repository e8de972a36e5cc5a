package dataset

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/stabletext"
	"github.com/meshnode/meshnode/protocol"
)

// mode is what a stage does with its output.
type mode int

const (
	storing      mode = iota // write one file per task
	partitioning             // partition it for a shuffle
	sampling                 // sample keys for range partitioning
	splitting                // compute splitters from the sample
)

// stage is a stage of the job: a chain of operations that run in the same tasks.
type stage struct {
	number     int
	name       string
	mode       mode
	kind       protocol.StageKind
	fused      []*op // in the order in which elements pass through them
	end        *op   // the last of fused
	reads      *op   // the stored operation that the first of fused reads, or nil
	target     *op   // the operation for which the stage partitions, samples or splits
	from       []*stage
	beside     []*stage
	besideOps  []*op // the operations that the stages in beside store
	width      int
	partitions int // the number of output partitions
	result     bool
	body       func(r *run) error
}

// compiler converts operations to stages.
type compiler struct {
	stages []*stage
	stored map[*op]*stage
	shared map[*op]bool // stored once, because several stages read them
	err    error        // the first
}

// compile returns the stages that compute last. It depends only on the operations, so every node
// gets the same stages.
func compile(last *op) ([]*stage, error) {
	c := &compiler{stored: map[*op]*stage{}, shared: sharedOps(last)}
	end := c.store(last)
	end.result = true
	end.body = withHeader(last, end.body)
	if err := last.flow.err(); err != nil {
		return nil, err
	}
	return c.stages, c.err
}

// withHeader starts each part of a result with a header record.
func withHeader(o *op, body func(r *run) error) func(r *run) error {
	return func(r *run) error {
		if err := r.out.Write(headerOf(o)); err != nil {
			return err
		}
		return body(r)
	}
}

// store returns the stage that stores the output of an operation.
func (c *compiler) store(o *op) *stage {
	if s := c.stored[o]; s != nil {
		return s
	}
	s := c.begin(o, true)
	s.body = o.write
	c.err = cmp.Or(c.err, o.needCode())
	c.stored[o] = s
	c.add(s, o.short())
	return s
}

// add numbers and names a stage. The stages that it reads must already have been added.
func (c *compiler) add(s *stage, name string) {
	s.number = len(c.stages)
	s.name = fmt.Sprintf("%02d-%s", s.number, strings.Trim(notInNames.ReplaceAllString(name, "-"), "-"))
	if len(s.name) > maxStageName {
		s.name = s.name[:maxStageName]
	}
	c.stages = append(c.stages, s)
}

var notInNames = regexp.MustCompile(`[^A-Za-z0-9._]+`)

const maxStageName = 60

// begin creates a stage from o and the preceding operations that can run in the same tasks. If
// itself is set, the stage computes o even if o is stored.
func (c *compiler) begin(o *op, itself bool) *stage {
	s := &stage{end: o}
	for at := o; ; at = at.parents[0] {
		if !itself && (at.cached || c.shared[at]) {
			s.kind = protocol.MapStage
			s.width = 1
			s.reads = at
			s.from = []*stage{c.store(at)}
			break
		}
		itself = false
		s.fused = append(s.fused, at)
		for _, b := range at.beside {
			if !slices.Contains(s.besideOps, b) {
				s.beside = append(s.beside, c.store(b))
				s.besideOps = append(s.besideOps, b)
			}
		}
		if at.kind != narrow {
			c.root(s, at)
			break
		}
	}
	slices.Reverse(s.fused)
	return s
}

// root connects a stage to the inputs of its first operation, which is not narrow.
func (c *compiler) root(s *stage, o *op) {
	s.kind = protocol.MapStage
	switch o.kind {
	case shuffled:
		s.kind = protocol.ReduceStage
		for i := range o.exchange.write {
			s.from = append(s.from, c.mapSide(o, i))
		}
		return
	case zipped:
		s.kind = protocol.ZipStage
	case joined:
		s.width = 1
	case gathered:
		s.width = o.width
	}
	for _, p := range o.parents {
		s.from = append(s.from, c.store(p))
	}
}

// mapSide returns the stage that partitions the ith parent of an operation.
func (c *compiler) mapSide(o *op, i int) *stage {
	var splitters *stage
	if o.exchange.sample != nil {
		sample := c.begin(o.parents[i], false)
		sample.mode, sample.target, sample.body = sampling, o, o.exchange.sample
		c.add(sample, o.short()+".sample")
		splitters = &stage{end: o.parents[i], mode: splitting, target: o, kind: protocol.MapStage, from: []*stage{sample}, width: -1}
		c.add(splitters, o.short()+".splitters")
	}
	s := c.begin(o.parents[i], false)
	s.mode, s.target, s.body, s.partitions = partitioning, o, o.exchange.write[i], o.parts
	if splitters != nil {
		s.beside = append(s.beside, splitters)
	}
	c.add(s, o.parents[i].short()+".for."+o.short())
	return s
}

// sharedOps returns the operations that follow a shuffle and that several stages would compute.
// They are stored once, because reading a partition is faster than merging it again. Operations
// that start from inputs or stored sets are recomputed unless they are cached.
func sharedOps(last *op) map[*op]bool {
	shared, uses, needed := map[*op]bool{}, map[*op]int{last: 1}, map[*op]bool{last: true}
	for i := last.id; i >= 0; i-- { // an operation's readers have higher IDs
		o := last.flow.ops[i]
		if !needed[o] {
			continue
		}
		n := uses[o]
		if n > 1 && o.merges() {
			shared[o] = true
		}
		if o.cached || shared[o] || o.kind != narrow {
			n = 1
		}
		for _, p := range o.parents {
			needed[p] = true
			uses[p] += n * o.uses
		}
		for _, b := range o.beside {
			needed[b] = true
			uses[b]++
		}
	}
	return shared
}

// merges reports whether an operation's elements come from a shuffle.
func (o *op) merges() bool {
	for o.kind == narrow && !o.cached {
		o = o.parents[0]
	}
	return o.kind == shuffled
}

// fingerprint hashes the structure of the stages. A node that gets a different fingerprint for the
// same pipeline would compute a different result.
func fingerprint(stages []*stage) []byte {
	h := sha256.New()
	for _, s := range stages {
		fmt.Fprintf(h, "stage %s %d %s width %d from %v beside %v into %d\n", s.name, s.mode, s.kind, s.width, numbers(s.from), numbers(s.beside), s.partitions)
		for _, o := range append(s.fused, s.target) {
			if o != nil {
				fmt.Fprintf(h, "  %d %s %s of %s, %d partitions\n", o.id, o.name, stabletext.Quote(o.label), stabletext.TypeName(o.elem), o.parts)
			}
		}
	}
	return h.Sum(nil)[:8]
}

func numbers(stages []*stage) []int {
	out := make([]int, len(stages))
	for i, s := range stages {
		out[i] = s.number
	}
	return out
}
