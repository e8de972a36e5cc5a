package api

import "github.com/meshnode/meshnode/protocol"

// StageSpec describes one stage of a job: a set of similar tasks. Each task reads its share of the
// stage's inputs or of earlier stages' results, and passes it through the steps. The zero value of
// an optional field selects the default.
type StageSpec struct {
	// Name must be unique in the job, and consist of letters, digits, '.', '_' and '-'.
	Name string `json:"name"`
	// Kind determines what each task reads:
	//
	//   - map: one split, or Width results of the From stages, one after another.
	//   - zip: task i reads result i of every From stage, side by side.
	//   - reduce: task p reads partition p of all results of the From stages, merged by key.
	//
	// The default is reduce if a From stage has partitions, and map otherwise.
	Kind protocol.StageKind `json:"kind,omitempty"`

	// Inputs lists paths on this node or CIDs, for a stage that reads no other stage. A directory
	// stands for every file below it, in byte order of their paths. Files whose names end in .gz,
	// .zst or .bz2 are decompressed.
	Inputs []string `json:"inputs,omitempty"`
	// Split is the size of a split in bytes. The default is the job's Split.
	Split int64 `json:"split,omitempty"`
	// Record is the size of each input record in bytes. 0 means lines, and -1 means whole files.
	Record int64 `json:"record,omitempty"`
	// Pieces defines the splits explicitly. Task i reads the byte ranges Pieces[i] unmodified, and may
	// have at most 256. The inputs must be files. With several, offsets count through their
	// concatenation, and each range must lie within one.
	Pieces [][]Piece `json:"pieces,omitempty"`
	// Sample is the approximate number of input bytes to read, in evenly spaced pieces. The default
	// is to read everything.
	Sample int64 `json:"sample,omitempty"`
	// AsTheyAre turns off the decompression of files whose names end in .gz, .zst or .bz2.
	AsTheyAre bool `json:"as_they_are,omitempty"`
	// Text normalizes lines as editors, Windows and spreadsheets save them: it drops byte-order
	// marks, converts UTF-16 to UTF-8, and drops the CR before a newline. A file that is clearly
	// not text is read unmodified, by a task of its own.
	Text bool `json:"text,omitempty"`
	// TextOnly fails the job if an input is clearly not text. It has no effect without Text.
	TextOnly bool `json:"text_only,omitempty"`
	// ZeroTerminated declares that input lines end with a NUL byte instead of a newline. It turns
	// Text off.
	ZeroTerminated bool `json:"zero_terminated,omitempty"`
	// SkipHidden leaves out the files and directories inside an input directory whose names begin with a
	// dot or an underscore, as Hadoop does.
	SkipHidden bool `json:"skip_hidden,omitempty"`
	// PortableSplits makes the default split size depend only on the size of the inputs, so that
	// every mesh divides them at the same offsets.
	PortableSplits bool `json:"portable_splits,omitempty"`
	// CSV declares that a quoted newline in text does not end a row, so no row is split. It is
	// implied for files of up to 256 MiB whose names end in .csv or .tsv.
	CSV bool `json:"csv,omitempty"`
	// Apart makes each task read from one file only, and tells its programs which one (see
	// node.Getenv). By default a task may read several small files.
	Apart bool `json:"apart,omitempty"`
	// Unordered declares that the job's result does not depend on the order of the input's lines. A task
	// may then read distant parts of a stored input that one node holds, which saves tasks.
	Unordered bool `json:"unordered,omitempty"`

	// Tasks is the number of tasks of a stage that reads neither inputs nor other stages. The
	// functions or operations of such a stage generate data.
	Tasks int `json:"tasks,omitempty"`

	// From names the earlier stages that this stage reads.
	From []string `json:"from,omitempty"`
	// Beside names earlier stages whose complete results are available to every task, as files
	// named after the stages.
	Beside []string `json:"beside,omitempty"`
	// Width is the number of results that each task of a map stage reads. A negative value -n
	// spreads the results over n tasks, so -1 gives all of them to one task. The default is 1.
	Width int `json:"width,omitempty"`
	// Steps is a pipeline: each program reads the output of the previous one. With no steps,
	// records pass through unchanged.
	Steps []ProgramSpec `json:"steps,omitempty"`

	// Partitions is the number of partitions into which each task sorts its output. With 0, the
	// output is a plain file.
	Partitions int `json:"partitions,omitempty"`
	// By chooses the partition of a record. The default is a hash of the key.
	By protocol.Partitioner `json:"by,omitempty"`
	// Pairs declares that the stage's output is length-prefixed records instead of lines.
	Pairs bool `json:"pairs,omitempty"`
	// Packed compresses partitions for transfer.
	Packed bool `json:"packed,omitempty"`
	// Combine shrinks each partition before it is transferred.
	Combine *ProgramSpec `json:"combine,omitempty"`
}

// Piece is a byte range of an input: its offset and its length.
type Piece [2]int64
