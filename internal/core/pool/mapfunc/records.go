package mapfunc

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/pool/value"
)

// The input of a durable map has an entry for each task: a tag, the length of the data as a varint, and the data. Its
// result has a line of JSON for each task, whose first two fields are those of a durable Python job.

// The tags of entries.
const (
	itemTag   = 'i'
	recordTag = 'r'
)

// Entry is the input of one task of a durable map.
type Entry struct {
	Data []byte // an item from value.Marshal, or a line of the result
	// IsRecord means that an earlier job has finished the item. The task only copies its line.
	IsRecord bool
}

// Append appends the entry to an input.
func (e Entry) Append(input []byte) []byte {
	tag := byte(itemTag)
	if e.IsRecord {
		tag = recordTag
	}
	input = binary.AppendUvarint(append(input, tag), uint64(len(e.Data)))
	return append(input, e.Data...)
}

// ParseEntries reverses Entry.Append. The entries share the memory of the input.
func ParseEntries(input []byte) (entries []Entry, err error) {
	for len(input) > 0 {
		tag, rest := input[0], input[1:]
		size, n := binary.Uvarint(rest)
		isKnown := tag == itemTag || tag == recordTag
		if !isKnown || n <= 0 || size > uint64(len(rest)-n) {
			return nil, errors.New("the items of the job are malformed")
		}
		entries = append(entries, Entry{Data: rest[n:][:size], IsRecord: tag == recordTag})
		input = rest[n:][size:]
	}
	return entries, nil
}

// Record is the outcome of one item. It has either Result, Encoded or Error.
type Record struct {
	Item    int             `json:"item"`
	Result  json.RawMessage `json:"result,omitempty"`
	Encoded []byte          `json:"encoded,omitempty"` // a value that JSON would change, from value.Marshal

	Error     string  `json:"error,omitempty"`
	Node      peer.ID `json:"node,omitempty"`
	Attempts  int     `json:"attempts,omitempty"`
	Traceback string  `json:"traceback,omitempty"`
}

// Value returns the value in the form of value.Marshal.
func (r Record) Value() []byte {
	if r.Encoded != nil {
		return r.Encoded
	}
	return r.Result
}

func (r Record) line() []byte {
	line, _ := json.Marshal(r) // only Result could fail, which valueRecord writes itself
	return append(line, '\n')
}

// valueRecord returns the line for a value from value.Marshal. It keeps the bytes of one in JSON.
func valueRecord(item int, encoded []byte) []byte {
	if !value.IsJSON(encoded) {
		return Record{Item: item, Encoded: encoded}.line()
	}
	return fmt.Appendf(nil, `{"item":%d,"result":%s}`+"\n", item, encoded)
}

// ParseRecord decodes the line of an item.
func ParseRecord(item int, line []byte) (r Record, err error) {
	err = json.Unmarshal(line, &r)
	isEmpty := r.Error == "" && len(r.Value()) == 0
	if err != nil || r.Item != item || isEmpty {
		return Record{}, fmt.Errorf("the record of item %d is malformed", item)
	}
	return r, nil
}
