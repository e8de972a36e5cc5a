package ops

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"io"
	"strings"

	"github.com/meshnode/meshnode/internal/core/task/table"
)

// Keys without a type compare as text, and so do timestamps. Nodes of all releases must agree on
// that, because they share shuffles. Instead, each task reports how its values are written, and the
// submitter warns if text and value may disagree anywhere in the job; see table.Doubt.
//
// A finding is a subject, followed by pairs of a doubt's index and one of its facts.

// subjectSize is the number of bytes that tell the operations of a job apart. Two operations with
// one subject pool their facts, which can only add a warning.
const subjectSize = 4

// doubter is an operation that watches columns.
type doubter interface {
	Doubts() []*table.Doubt
}

// doubts holds the doubts of an operation.
type doubts []*table.Doubt

func (ds doubts) see(row table.Row) {
	for _, d := range ds {
		d.See(row)
	}
}

// subject identifies an operation in findings. The two sides of a join have the same one.
func subject(s step, args []byte) []byte {
	if side, ok := s.(*packRows); ok {
		args = []byte(strings.Join(side.Labels, "\n"))
	}
	sum := sha256.Sum256(args)
	return sum[:subjectSize:subjectSize]
}

// reportDoubts passes what an operation has seen to report, in as few findings as possible.
func reportDoubts(s step, args []byte, report func(Finding)) {
	watcher, ok := s.(doubter)
	if !ok || report == nil {
		return
	}
	start := subject(s, args)
	finding := start
	for i, d := range watcher.Doubts() {
		for _, fact := range d.Facts() {
			entry := append(binary.AppendUvarint(nil, uint64(i)), fact...)
			if len(finding)+len(entry) > MaxFinding {
				report(Finding(finding))
				finding = start
			}
			finding = append(finding, entry...)
		}
	}
	if len(finding) > len(start) {
		report(Finding(finding))
	}
}

const uncheckedWarning = "the job has too many keys to check that each is written in one way: " +
	"give them types, as in format: {csv: {types: {id: number}}}"

// doubtWarnings returns the warnings that the findings of all tasks give for an operation.
func doubtWarnings(s step, args []byte, e Evidence) (out []string) {
	watcher, ok := s.(doubter)
	if !ok {
		return nil
	}
	watched := doubts(watcher.Doubts())
	if len(watched) == 0 {
		return nil
	}
	watched.nameKeys(e.Keys)
	start, isComplete := subject(s, args), true
	for _, finding := range e.findings() {
		entries, ok := bytes.CutPrefix([]byte(finding), start)
		if finding == FindingsDropped || ok && !watched.learn(entries) {
			isComplete = false
		}
	}
	for _, d := range watched {
		if text := d.Warning(); text != "" && d.Column != "" {
			out = append(out, text)
		}
	}
	if !isComplete {
		out = append(out, uncheckedWarning)
	}
	return out
}

// learn adds the entries of a finding, and reports whether all were valid.
func (ds doubts) learn(entries []byte) bool {
	for len(entries) > 0 {
		i, size := binary.Uvarint(entries)
		if size <= 0 || i >= uint64(len(ds)) {
			return false
		}
		var err error
		if entries, err = ds[i].Learn(entries[size:]); err != nil {
			return false
		}
	}
	return true
}

// KeyNames encodes the names of the keys of an aggregation or a join for Evidence.Keys.
func KeyNames(names []string) string {
	data, _ := json.Marshal(names) // strings always encode
	return string(data)
}

// nameKeys gives the doubts about keys, which come first, their names from KeyNames.
func (ds doubts) nameKeys(encoded string) {
	var names []string
	if json.Unmarshal([]byte(encoded), &names) != nil { // the operation has no such keys
		return
	}
	for i, name := range names[:min(len(names), len(ds))] {
		ds[i].Column = name
	}
}

// Earlier releases decide in each task whether the order of a column is in doubt, and count that.
// Their workers and their submitters still depend on this counter.
const (
	orderGroup = "meshnode order"
	// maxCounted bounds the columns that one task counts, because a task has few counters.
	maxCounted = 8
)

func doubtCounter(column string) string { return "tasks with text in column " + digest(column) }

func (ds doubts) count(log io.Writer) (err error) {
	for _, d := range ds[:min(len(ds), maxCounted)] {
		if err == nil && d.Raised() {
			err = addCounter(log, orderGroup, doubtCounter(d.Column), 1)
		}
	}
	return err
}

func (ds doubts) counted(counted Counted) (out []string) {
	for _, d := range ds {
		if counted(orderGroup, doubtCounter(d.Column)) > 0 {
			out = append(out, table.OrderedAsText(d.Column))
		}
	}
	return out
}
