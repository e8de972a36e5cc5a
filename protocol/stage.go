package protocol

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// StageKind determines what each task of a stage reads. The results of the stage's From stages are
// concatenated, in order, into one input list.
type StageKind string

const (
	// In a MapStage, task i reads split i, or the Width results of the list that start at i*Width,
	// in sequence.
	MapStage StageKind = "map"
	// In a ZipStage, task i reads result i of each From stage, side by side.
	ZipStage StageKind = "zip"
	// In a MergeStage, task i merges the MergeArity shuffle files of the list that start at
	// i*MergeArity, through the combiner.
	MergeStage StageKind = "merge"
	// In a ReduceStage, task p merges partition p of all shuffle files in the list.
	ReduceStage StageKind = "reduce"
	// In a ConcatStage, task i joins the ConcatWidth files of the list that start at i*ConcatWidth
	// by linking to them.
	ConcatStage StageKind = "concat"
)

// Stage is a set of similar tasks. Stages form a graph in which each reads either splits of the
// job's inputs or the results of earlier stages. A task pipes its input through the steps. Its
// result is the last step's output, as a file or, if there are partitions, as a sorted shuffle file
// (see Shuffle). The last stage has one task, whose result is the job's root.
type Stage struct {
	Name   string    `cbor:"name"`
	Kind   StageKind `cbor:"kind"`
	Tasks  int       `cbor:"tasks"`
	Splits CID       `cbor:"splits"`           // the split table, for a map without From
	From   []int     `cbor:"from,omitempty"`   // the stages that it reads
	Beside []int     `cbor:"beside,omitempty"` // stages whose complete results every task reads
	Width  int       `cbor:"width,omitempty"`  // results per task, for a map with From
	Steps  []Program `cbor:"steps,omitempty"`  // each reads the output of the previous one
	// Generates means that the first step runs although its input is empty.
	Generates bool `cbor:"generates,omitempty" json:",omitempty"`

	Partitions int         `cbor:"partitions,omitempty"`
	By         Partitioner `cbor:"by,omitempty"`
	Pairs      bool        `cbor:"pairs,omitempty"`  // the output is key-value pairs, not lines
	Packed     bool        `cbor:"packed,omitempty"` // partitions are zstd frames
	Combine    *Program    `cbor:"combine,omitempty"`
	// WireIndex stands for ByIndex in a signed manifest. Only SignManifest sets it.
	WireIndex bool `cbor:"index,omitempty" json:"-"`
}

// Partitioner determines the shuffle partition of a record.
type Partitioner string

const (
	// ByHash partitions by a hash of the key.
	ByHash Partitioner = ""
	// ByRange partitions by the key's position among the splitters, which the last Beside stage
	// produces. Each partition sorts before the next.
	ByRange Partitioner = "range"
	// BySpread is like ByRange, except that the records of one key may span adjacent partitions, in
	// the order of their source tasks.
	BySpread Partitioner = "spread"
	// ByTurns assigns records round-robin, ignoring the key. The partitions are not sorted.
	ByTurns Partitioner = "turns"
	// ByIndex takes the key as the number of the partition, in big-endian order.
	ByIndex Partitioner = "index"
)

// ProgramKind determines how a program is run.
type ProgramKind string

const (
	Wasm    ProgramKind = "wasm" // a WASI preview 1 module
	Exec    ProgramKind = "exec" // a command for sh -c
	Func    ProgramKind = "func" // a Go function registered by name
	Builtin ProgramKind = "op"   // an operation that every node knows
	// Binary is a function in a Go executable that the job ships. A node runs it if it allows Exec.
	Binary ProgramKind = "binary"
)

// Program is the code that a task runs. It reads records from standard input and writes records to
// standard output.
type Program struct {
	Kind    ProgramKind `cbor:"kind"`
	Module  CID         `cbor:"module"`            // Wasm; Binary: the executable
	Command string      `cbor:"command,omitempty"` // Exec
	// Errands makes an Exec program read a sequence of commands, each with its input, and write a
	// report for each (see internal/core/task/shellcmd). Command is then the name shown to users.
	Errands bool   `cbor:"errands,omitempty"`
	Func    string `cbor:"func,omitempty"`  // Func: NAME@VERSION; Builtin, Binary: NAME
	Args    []byte `cbor:"args,omitempty"`  // Func, Builtin, Binary
	Files   []File `cbor:"files,omitempty"` // placed in the task's working directory
	// Resident makes an Exec program serve many tasks in one process (see internal/feature/commands/resident).
	Resident bool `cbor:"resident,omitempty"`
	// Platform is the GOOS/GOARCH of a Binary program.
	Platform string `cbor:"platform,omitempty"`
}

// File is a file that is shipped with a program.
type File struct {
	Name string `cbor:"name"` // a base name
	CID  CID    `cbor:"cid"`
	Exec bool   `cbor:"exec,omitempty"` // has the executable bit
}

// Programs returns all programs that the stage's tasks may run.
func (s *Stage) Programs() []*Program {
	var out []*Program
	for i := range s.Steps {
		out = append(out, &s.Steps[i])
	}
	if s.Combine != nil {
		out = append(out, s.Combine)
	}
	return out
}

// hasResident reports whether one of the stage's programs is resident.
func (s *Stage) hasResident() bool {
	return slices.ContainsFunc(s.Programs(), func(p *Program) bool { return p.Resident })
}

// IsSource reports whether the stage reads splits of the job's inputs.
func (s *Stage) IsSource() bool { return len(s.From) == 0 }

// checkStages checks that the stages form a graph that can run to completion.
func checkStages(stages []Stage) error {
	read := make([]bool, len(stages))
	splits := 0
	for i := range stages {
		s := &stages[i]
		if err := s.check(i, stages); err != nil {
			return fmt.Errorf("stage %d: %w", i, err)
		}
		for _, from := range slices.Concat(s.From, s.Beside) {
			read[from] = true
		}
		if s.IsSource() {
			splits += s.Tasks
		}
	}
	last := len(stages) - 1
	if unread := slices.Index(read[:last], false); unread >= 0 {
		return fmt.Errorf("no stage reads stage %d", unread)
	}
	if splits > MaxTasks {
		return fmt.Errorf("%d splits in all, at most %d", splits, MaxTasks)
	}
	if stages[last].Tasks != 1 || stages[last].Kind != ConcatStage {
		return errors.New("the last stage must be one concat task")
	}
	return nil
}

func (s *Stage) check(i int, stages []Stage) error {
	switch {
	case s.Tasks < 1 || s.Tasks > MaxTasks:
		return fmt.Errorf("%d tasks, 1 to %d", s.Tasks, MaxTasks)
	case s.Partitions < 0 || s.Partitions > MaxPartitions || len(s.Name) > MaxName:
		return fmt.Errorf("%d partitions, at most %d", s.Partitions, MaxPartitions)
	case len(s.From) > MaxParents || len(s.Beside) > MaxParents || len(s.Steps) > MaxSteps:
		return fmt.Errorf("%d stages, %d stages beside and %d steps", len(s.From), len(s.Beside), len(s.Steps))
	}
	list, beside := 0, 0
	for _, from := range slices.Concat(s.From, s.Beside) {
		if from < 0 || from >= i {
			return fmt.Errorf("it reads stage %d", from)
		}
	}
	for _, from := range s.From {
		list += stages[from].Tasks
	}
	for _, from := range s.Beside {
		if stages[from].Partitions > 0 {
			return fmt.Errorf("stage %d produces a shuffle, which cannot be read whole", from)
		}
		beside += stages[from].Tasks
	}
	want, most, err := s.reads(i, list, stages)
	switch {
	case err != nil:
		return err
	case s.Tasks != want:
		return fmt.Errorf("a %s stage of %d tasks over %d results", s.Kind, s.Tasks, list)
	case most+beside > MaxInputs: // they would not fit in an award
		return fmt.Errorf("a task reads %d results, at most %d", most+beside, MaxInputs)
	}
	if err := s.checkOutput(); err != nil {
		return err
	}
	for _, p := range s.Programs() {
		if err := p.check(); err != nil {
			return err
		}
	}
	return nil
}

// reads returns the number of tasks that a stage needs for its input list, and the largest number
// of results that one task reads.
func (s *Stage) reads(i, list int, stages []Stage) (tasks, most int, err error) {
	if s.IsSource() {
		if s.Kind != MapStage || !s.Splits.Defined() || s.Width != 0 {
			return 0, 0, fmt.Errorf("a %s stage without inputs", s.Kind)
		}
		return s.Tasks, 1, nil
	}
	if s.Splits.Defined() || (s.Width > 0) != (s.Kind == MapStage) {
		return 0, 0, fmt.Errorf("a %s stage of width %d over other stages", s.Kind, s.Width)
	}
	first := stages[s.From[0]]
	for _, from := range s.From {
		other := stages[from]
		if shuffled := s.Kind == MergeStage || s.Kind == ReduceStage; shuffled != (other.Partitions > 0) {
			return 0, 0, fmt.Errorf("a %s stage over %d partitions", s.Kind, other.Partitions)
		}
		if other.Partitions != first.Partitions || other.Pairs != first.Pairs || (other.By == ByTurns) != (first.By == ByTurns) {
			return 0, 0, errors.New("it reads shuffles of different kinds")
		}
		if s.Kind == ZipStage && other.Tasks != first.Tasks {
			return 0, 0, fmt.Errorf("a zip of %d and %d results", first.Tasks, other.Tasks)
		}
	}
	switch s.Kind {
	case MapStage:
		return ceilDiv(list, s.Width), min(s.Width, list), nil
	case ZipStage:
		return first.Tasks, len(s.From), nil
	case ReduceStage:
		return first.Partitions, list, nil
	case MergeStage:
		samePartitioning := s.Partitions == first.Partitions && s.By == first.By && s.Pairs == first.Pairs
		if len(s.From) > 1 || !samePartitioning {
			return 0, 0, errors.New("a merge stage must keep the partitioning of its one input")
		}
		return ceilDiv(list, MergeArity), min(MergeArity, list), nil
	case ConcatStage:
		readsPrevious := len(s.From) == 1 && s.From[0] == i-1
		otherKindFollows := i+1 < len(stages) && stages[i+1].Kind != ConcatStage
		if !readsPrevious || otherKindFollows {
			return 0, 0, errors.New("concat stages must come last")
		}
		return ceilDiv(list, ConcatWidth), min(ConcatWidth, list), nil
	}
	return 0, 0, fmt.Errorf("unknown kind %q", s.Kind)
}

// checkOutput validates a stage's programs and partitioning.
func (s *Stage) checkOutput() error {
	moves := s.Kind == MergeStage || s.Kind == ConcatStage
	ranged := s.By == ByRange || s.By == BySpread
	shuffles := s.By != ByHash || s.Packed || s.Combine != nil
	unranged := s.By == ByHash || s.By == ByTurns || s.By == ByIndex
	switch {
	case moves && (len(s.Steps) > 0 || len(s.Beside) > 0):
		return fmt.Errorf("a %s stage with programs", s.Kind)
	case s.Kind == ZipStage && len(s.Steps) == 0:
		return errors.New("a zip stage without a program")
	case s.Kind == ConcatStage && s.Partitions > 0:
		return errors.New("a concat stage is not partitioned")
	case shuffles && s.Partitions == 0:
		return errors.New("a shuffle without partitions")
	case !ranged && !unranged:
		return fmt.Errorf("unknown partitioner %q", s.By)
	case ranged && s.Kind != MergeStage && len(s.Beside) == 0:
		return errors.New("partitions by range without splitters")
	case s.Combine != nil && s.By != ByHash:
		return errors.New("a combiner for partitions that are not by hash")
	}
	return nil
}

func ceilDiv(a, b int) int { return (a + b - 1) / b }

func (p *Program) check() error {
	if p == nil {
		return nil
	}
	switch {
	case p.Errands && p.Kind != Exec:
		return fmt.Errorf("a program of kind %q cannot read commands", p.Kind)
	case p.Resident && (p.Kind != Exec || p.Errands):
		return errors.New("only a plain command can be resident")
	case p.Kind == Wasm && p.Module.Defined():
	case p.Kind == Exec && p.Command != "" && len(p.Command) <= 64<<10:
	case p.Kind == Binary && (!p.Module.Defined() || !platformPattern.MatchString(p.Platform)):
		return fmt.Errorf("a program of kind %q needs an executable and a platform such as linux/amd64", p.Kind)
	case p.callsFunction():
	default:
		return fmt.Errorf("a program of kind %q without its content", p.Kind)
	}
	if len(p.Files) > MaxFiles {
		return fmt.Errorf("%d files, at most %d", len(p.Files), MaxFiles)
	}
	names := map[string]bool{}
	for _, f := range p.Files {
		if !validName(f.Name) || !f.CID.Defined() {
			return fmt.Errorf("invalid file %q", f.Name)
		}
		if names[f.Name] {
			return fmt.Errorf("two files named %q", f.Name)
		}
		names[f.Name] = true
	}
	return nil
}

// callsFunction reports whether p is of a kind that calls a named function, and has a valid name and
// arguments.
func (p *Program) callsFunction() bool {
	if p.Kind != Func && p.Kind != Builtin && p.Kind != Binary {
		return false
	}
	return inRange(len(p.Func), 1, MaxName) && len(p.Args) <= MaxArgs
}

// validName reports whether name is a base name that cannot escape its directory.
func validName(name string) bool {
	if name == "." || name == ".." || !inRange(len(name), 1, 255) {
		return false
	}
	return !strings.ContainsAny(name, "/\\\x00")
}

// DataStage returns the stage whose results, concatenated in order, form the job's result.
func (m *Manifest) DataStage() int {
	s := len(m.Stages) - 1
	for s > 0 && m.Stages[s].Kind == ConcatStage {
		s--
	}
	return s
}

// RunsCommands reports whether the parts of the job's result are the reports of shell commands, as those of
// scripts are too.
func (m *Manifest) RunsCommands() bool {
	if len(m.Stages) == 0 {
		return false
	}
	steps := m.Stages[m.DataStage()].Steps
	return len(steps) > 0 && steps[len(steps)-1].Errands
}
