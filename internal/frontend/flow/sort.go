// Package flow builds the stages of common multi-stage operations, for commands and job files.
//
// Functions such as [SortLines], [JoinLines] and [Reduce] return stages for a api.JobSpec. They do
// no I/O and are safe for concurrent use.
package flow

import (
	"encoding/json"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/internal/core/task/sortkey"
	"github.com/meshnode/meshnode/protocol"
)

// Op returns the built-in operation with the given name (see internal/core/task/ops). It panics if args
// cannot be encoded as JSON.
func Op(name string, args any) api.ProgramSpec {
	data, err := json.Marshal(args)
	if err != nil {
		panic(err) // a programming error
	}
	return api.ProgramSpec{Kind: protocol.Builtin, Func: name, Args: api.Args(data)}
}

// Sorting describes a sort. The steps in Keys convert records to pairs, which are sorted by key,
// and the steps in Values convert the sorted pairs to the result.
type Sorting struct {
	Name       string        // the name of the last stage, and the prefix of the others
	Source     api.StageSpec // the input: Inputs, Split, Record and ZeroTerminated, or From
	Keys       []api.ProgramSpec
	Values     []api.ProgramSpec
	Partitions int
	Bytes      int64 // estimated input size, for sampling; 0 if Source reads other stages
	Memory     int64 // a task's memory limit (api.JobSpec.Memory); 0 for the default
	// Together keeps equal keys in one partition, at the cost of balance if one key is frequent.
	Together bool
	Packed   bool
}

const (
	// picks is the number of sampled keys per partition. The largest partition is then within about
	// 15% of the others.
	picks = 200
	// pickCost bounds the memory for one sampled key, since keys are truncated to 1 KiB.
	pickCost = 1<<10 + 64
	// The sample is 1/sampleShare of the input, but at least minSample bytes.
	sampleShare = 64
	minSample   = 4 << 20
	sampleSplit = 1 << 20
	// pickMemory is the memory for sampled keys if the job sets no lower limit.
	pickMemory = 32 << 20
)

// Sort returns the stages of a stable total sort. The concatenated parts of the result are in
// order.
func Sort(s Sorting) []api.StageSpec {
	out := func(suffix string, from api.StageSpec) api.StageSpec {
		from.Name = s.Name + suffix
		from.Steps = slices.Concat(from.Steps, s.Keys)
		return from
	}
	if s.Source.Split == 0 && len(s.Source.Inputs) > 0 {
		s.Source.Split = splitFor(s.Bytes)
	}
	mapStage := out("-split", s.Source)
	if s.Source.Name != "" {
		mapStage.Name = s.Source.Name
	}
	mapStage.Partitions, mapStage.Pairs, mapStage.Packed = s.Partitions, true, s.Packed
	if s.Partitions <= 1 {
		mapStage.Partitions = 1
		return shuffle(s.Name, mapStage, s.Values...)
	}
	sample := out("-sample", s.Source)
	if len(sample.Inputs) > 0 {
		sample.Sample = max(minSample, s.Bytes/sampleShare)
		sample.Split = sampleSplit
		sample.Unordered = len(s.Source.Steps) == 0
	}
	sample.Pairs = true
	sample.Steps = append(sample.Steps, pick(s.perTask(&sample)))
	splitters := divide(s.Name, s.Partitions, sample.Name)
	mapStage.Beside = append(slices.Clone(mapStage.Beside), splitters.Name)
	mapStage.By = protocol.BySpread
	if s.Together {
		mapStage.By = protocol.ByRange
	}
	return append([]api.StageSpec{sample, splitters}, shuffle(s.Name, mapStage, s.Values...)...)
}

// splitFor returns the split size for an input size, or 0 for the job's default. More than
// protocol.MaxFanIn splits need an extra merge pass that copies all data, so splits grow to avoid
// it until they become expensive to retry. Beyond that they grow only to bound the number of tasks,
// which one node coordinates.
func splitFor(bytes int64) int64 {
	const (
		large     = 256 << 20
		maxSplits = protocol.MaxInputs / 2
	)
	if bytes <= protocol.MaxFanIn*(32<<20) {
		return 0
	}
	return max(min(bytes/(protocol.MaxFanIn-8)+1, large), bytes/maxSplits+1)
}

// perTask returns the number of keys that each sampling task picks, so that all of them fit in the
// task that computes the splitters.
func (s *Sorting) perTask(sample *api.StageSpec) int {
	memory := int64(pickMemory)
	if s.Memory > 0 {
		memory = min(memory, s.Memory/2)
	}
	all := min(int64(picks)*int64(s.Partitions), memory/pickCost)
	tasks := int64(1) // the number of tasks is unknown if the source is another stage
	if len(sample.Inputs) > 0 && s.Bytes > 0 {
		tasks = (min(sample.Sample, s.Bytes) + sampleSplit - 1) / sampleSplit
	}
	return int(max(1, (all+tasks-1)/tasks))
}

// SortLines returns the stages that sort lines as LC_ALL=C sort does with the given options. It
// sets s.Keys and s.Values itself, and returns the errors of sortkey.Parse.
func SortLines(s Sorting, options []string) ([]api.StageSpec, error) {
	keys, err := sortkey.Parse(options)
	if err != nil {
		return nil, err
	}
	s.Keys = []api.ProgramSpec{Op("keys", ops.Keys{Options: options, Bare: true, Zero: s.Source.ZeroTerminated})}
	s.Values = []api.ProgramSpec{Op("values", ops.Values{Bare: true, Zero: s.Source.ZeroTerminated})}
	readsLines := len(s.Source.Inputs) > 0 && len(s.Source.Steps) == 0
	if readsLines && keys.IsTotal() {
		s.Source.Unordered = true
	}
	if keys.Unique() {
		s.Values = slices.Insert(s.Values, 0, distinctPairs)
		s.Together = true
	}
	return Sort(s), nil
}

// CheckSorted returns the stages of sort -c for s.Source. The result is empty if the lines are
// sorted, and otherwise "LINE: disorder: TEXT" for the first line that is out of order.
func CheckSorted(s Sorting, options []string) []api.StageSpec {
	args := map[string]any{"options": ops.RawStrings(options), "zero": s.Source.ZeroTerminated}
	summaries := read(s.Source, s.Name, "-split", Op("disorder", args))
	summaries.Pairs = true
	args["merge"] = true
	return []api.StageSpec{summaries, {Name: s.Name, From: []string{summaries.Name}, Width: -1, Steps: []api.ProgramSpec{Op("disorder", args)}}}
}

// SortFixed returns the stages that sort fixed-size binary records. It returns an error if record
// is invalid.
func SortFixed(s Sorting, record sortkey.Fixed) ([]api.StageSpec, error) {
	if err := record.Check(); err != nil {
		return nil, err
	}
	s.Source.Record = int64(record.Size)
	s.Keys = []api.ProgramSpec{Op("fixed", ops.Fixed(record))}
	s.Values = []api.ProgramSpec{Op("values", ops.Values{Raw: true})}
	return Sort(s), nil
}

const (
	// partBytes is the target size of a partition. A task can merge that much in memory, including
	// framing, and is cheap to retry.
	partBytes = 40 << 20
	// largeShare is the least amount of data per slot for which it pays to use all slots.
	largeShare = 8 << 20
	// maxParts bounds the chosen number, because every map task writes a piece of every partition.
	maxParts = 512
)

// Partitions returns the number of partitions for sorting the given bytes on a mesh with the given
// slots. Above one partition per slot, it rounds up to a multiple of the slots, so that no slot
// works alone at the end.
func Partitions(bytes int64, slots int) int {
	n, all := (bytes+partBytes-1)/partBytes, int64(max(slots, 1))
	if n > all && n < maxParts {
		n = (n + all - 1) / all * all
	}
	n = max(n, min(all, bytes/largeShare))
	return int(min(max(n, 1), maxParts))
}
