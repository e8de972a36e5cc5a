package ops

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/meshnode/meshnode/internal/core/task/record"
)

type jsonLines struct {
	Fields []string `json:"fields"`
	Absent string   `json:"absent"`
	Escape bool     `json:"escape"`

	found []bool // whether any record had each of Fields
}

func (j *jsonLines) check() error {
	if len(j.Fields) == 0 {
		return errors.New("fields must not be empty: list the wanted fields, starting with the key")
	}
	if strings.ContainsAny(j.Absent, "\t\n") {
		return errors.New("absent must not contain a TAB or newline")
	}
	return nil
}

func (j *jsonLines) run(t Task, out *output, log io.Writer) error {
	j.found = make([]bool, len(j.Fields))
	var row []byte
	records := int64(0)
	err := t.eachLine(func(line []byte) (err error) {
		line = bytes.TrimPrefix(line, []byte(byteOrderMark)) // concatenated files can have several
		if len(bytes.TrimSpace(line)) == 0 {
			return nil
		}
		records++
		if row, err = j.row(row[:0], line); err != nil {
			return err
		}
		return out.record(record.Lines, record.Line(row))
	})
	if err != nil {
		return err
	}
	return j.reportMissing(log, records)
}

// row appends the selected fields of the JSON object in line.
func (j *jsonLines) row(dst, line []byte) ([]byte, error) {
	object, err := objectOf(line)
	if err != nil {
		return dst, err
	}
	for i, name := range j.Fields {
		if i > 0 {
			dst = append(dst, '\t')
		}
		value, err := find(object, name)
		if err != nil {
			return dst, err
		}
		j.found[i] = j.found[i] || value != nil
		if dst, err = j.append(dst, value); err != nil {
			return dst, fmt.Errorf("the field %q: %w", name, err)
		}
	}
	return dst, nil
}

func objectOf(text []byte) (map[string]json.RawMessage, error) {
	var object map[string]json.RawMessage
	err := json.Unmarshal(text, &object)
	if err == nil && object == nil {
		err = errors.New("it is null")
	}
	if err != nil {
		return nil, fmt.Errorf("%.60q is not a JSON object (%w): each line must hold one object; "+
			"jq -c converts indented JSON, and jq -c '.[]' an array", text, err)
	}
	return object, nil
}

// find returns the value of a possibly nested field, or nil if it is missing.
func find(object map[string]json.RawMessage, name string) (json.RawMessage, error) {
	if value, ok := object[name]; ok {
		return value, nil
	}
	for i, c := range name {
		if c != '.' {
			continue
		}
		if value, ok := object[name[:i]]; ok && bytes.HasPrefix(value, []byte("{")) {
			within, err := objectOf(value)
			if err != nil {
				return nil, err
			}
			if value, err := find(within, name[i+1:]); value != nil || err != nil {
				return value, err
			}
		}
	}
	return nil, nil
}

// append appends the text of a value.
func (j *jsonLines) append(dst []byte, value json.RawMessage) ([]byte, error) {
	switch {
	case value == nil || string(value) == "null":
		return append(dst, j.Absent...), nil
	case value[0] == '"':
		if !utf8.Valid(value) {
			return dst, fmt.Errorf("%.40q is not valid UTF-8: convert the file with iconv", value)
		}
		var text string
		if err := json.Unmarshal(value, &text); err != nil {
			return dst, err
		}
		return appendField(dst, []byte(text), j.Escape)
	case value[0] != '{' && value[0] != '[': // a number, true or false
		return append(dst, value...), nil
	}
	var b bytes.Buffer
	if err := json.Compact(&b, value); err != nil {
		return dst, err
	}
	return appendField(dst, b.Bytes(), j.Escape)
}
