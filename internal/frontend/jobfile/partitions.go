package jobfile

import (
	"slices"
	"strconv"

	"go.yaml.in/yaml/v3"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/frontend/flow"
	"github.com/meshnode/meshnode/protocol"
)

// A verb's partitions are a positive number, Auto, or 0 if nothing sets them. With 0, the job's result
// must be that of one partition, byte for byte. The compiler uses more only where that holds.

// Auto is the number of partitions that stands for "auto".
const Auto = -1

// maxDivided bounds the wide verbs of a job that gets partitions by default. Partitions add stages for
// sampling and combining, which must not take a job over the limit.
const maxDivided = protocol.MaxStages / 8

// partitions parses a number of partitions, or auto.
func (r *reader) partitions(n *yaml.Node) int {
	text, ok := r.text(n, "partitions")
	if !ok {
		return 0
	}
	if text == "auto" {
		return Auto
	}
	count, err := strconv.Atoi(text)
	if err != nil || count < 1 || count > protocol.MaxPartitions {
		r.fail(n, "partitions must be auto or an integer from 1 to %d, not %.60q", protocol.MaxPartitions, text)
		return 0
	}
	return count
}

// partitioner chooses the numbers that a file leaves open. It asks the mesh only for what a choice
// needs, so a job with small local inputs compiles without a node.
type partitioner struct {
	mesh      Mesh
	stages    map[string]*decl
	sizes     map[string]int64 // of the stored inputs that have been looked up
	byDefault bool             // a verb that sets no partitions may get several
}

func newPartitioner(r *reader, decls []*decl) *partitioner {
	p := &partitioner{mesh: r.mesh, stages: map[string]*decl{}, sizes: map[string]int64{}}
	wides := 0
	for _, d := range decls {
		p.stages[d.name] = d
		wides += countWide(d.steps)
	}
	p.byDefault = !r.fixedTasks && wides <= maxDivided
	return p
}

// asked returns the partitions of a verb of stage d whose default is one.
func (p *partitioner) asked(d *decl, set int) int {
	if set == Auto {
		return flow.PerSlot(p.inputBytes(d), p.mesh.Slots())
	}
	return max(1, set)
}

// hashed returns the partitions of a built-in verb that divides its output by a hash of the key.
func (p *partitioner) hashed(d *decl, set int, output reliance) int {
	if set != 0 || !p.byDefault || output != onContent {
		return p.asked(d, set)
	}
	bytes := p.inputBytes(d)
	useful := flow.UsefulSlots(bytes)
	if useful == 1 {
		return 1
	}
	return flow.PerSlot(bytes, min(useful, p.mesh.Slots()))
}

// inputBytes estimates the size of all files that a stage reads, directly or through other stages.
func (p *partitioner) inputBytes(d *decl) (bytes int64) {
	reached := []*decl{d}
	for i := 0; i < len(reached); i++ {
		if in := reached[i].in; in != nil {
			bytes += in.bytes + p.storedBytes(in.paths)
		}
		for _, ref := range reached[i].from {
			if from := p.stages[ref.text]; !slices.Contains(reached, from) {
				reached = append(reached, from)
			}
		}
	}
	return bytes
}

// storedBytes estimates the size of those inputs that are stored in the mesh.
func (p *partitioner) storedBytes(inputs []string) (bytes int64) {
	for _, name := range inputs {
		if _, known := p.sizes[name]; !known && isRemote(name) {
			p.sizes[name] = p.mesh.Size(name)
		}
		bytes += p.sizes[name]
	}
	return bytes
}

// partitionSort sets the partitions of a sort. A sort of files gets as many as meshnode sort would
// give it. The size of any other is unknown, and sampling it would repeat programs or add a pass.
func (c *compiler) partitionSort(s *flow.Sorting, set int) {
	bySize := set == Auto || set == 0 && c.mayDivideSort(s)
	bytes := int64(0)
	if bySize && onlyParsesFiles(&s.Source) {
		bytes = c.parts.inputBytes(c.current)
	}

	switch {
	case bytes == 0:
		s.Partitions = c.parts.asked(c.current, set)
	case flow.UsefulSlots(bytes) == 1:
		s.Partitions = 1
	default:
		s.Bytes = bytes
		s.Partitions = flow.Partitions(bytes, c.r.mesh.Slots())
	}
}

// mayDivideSort reports whether a sort that works with one partition does the same with several.
func (c *compiler) mayDivideSort(s *flow.Sorting) bool {
	setsSplit := c.r.split > 0 || s.Source.Split > 0 // a stage with splitters may have fewer splits
	namesTaken := c.named[s.Name+"-sample"] || c.named[s.Name+"-splitters"]
	canSample := !setsSplit && !namesTaken
	return c.parts.byDefault && c.relies < onParts && canSample
}

// parsingOps lists the operations that convert or drop each line of a file by itself.
var parsingOps = []string{"csv", "json", "table-where", "table-select"}

// onlyParsesFiles reports whether a stage reads all of its input files, and at most parses and filters them.
func onlyParsesFiles(s *api.StageSpec) bool {
	for _, p := range s.Steps {
		parses := p.Kind == protocol.Builtin && slices.Contains(parsingOps, p.Func)
		if !parses && !flow.ReadsRows(p) {
			return false
		}
	}
	return len(s.Inputs) > 0 && s.Sample == 0
}
