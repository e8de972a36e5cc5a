package ops

import (
	"fmt"
	"hash/fnv"
	"io"
	"slices"
	"strconv"
	"strings"
)

// A task sees only part of the input, so operations report suspicious input in job counters.
// [Warnings] interprets their totals.
const (
	jsonGroup = "meshnode json"
	// maxMissing bounds the missing fields that one task reports, because a task has few counters.
	maxMissing = 16
)

// Counted returns the total of a counter of a finished job, or 0 if there is no such counter.
type Counted func(group, name string) int64

// warner is an operation that can warn about its input.
type warner interface {
	warnings(Counted) []string
}

// Warnings returns the warnings about the input of an operation in a finished job. It calls
// counted only for operations that can warn.
func Warnings(name string, args []byte, counted Counted) []string {
	s, err := parse(name, args)
	if w, ok := s.(warner); ok && err == nil {
		return w.warnings(counted)
	}
	return nil
}

func addCounter(log io.Writer, group, name string, n int64) error {
	_, err := fmt.Fprintf(log, "reporter:counter:%s,%s,%d\n", group, name, n)
	return err
}

// group returns a counter group that distinguishes this operation from those with other fields.
func (j *jsonLines) group() string {
	h := fnv.New32a()
	_, _ = io.WriteString(h, strings.Join(j.Fields, "\n")) // a hash never fails
	return fmt.Sprintf("%s %08x", jsonGroup, h.Sum32())
}

func missingCounter(field int) string { return "tasks without field " + strconv.Itoa(field+1) }

// reportMissing counts the task, and each field that none of its records had.
func (j *jsonLines) reportMissing(log io.Writer, records int64) error {
	if records == 0 {
		return nil
	}
	err := addCounter(log, j.group(), "tasks", 1)
	for i, left := 0, maxMissing; i < len(j.found) && left > 0 && err == nil; i++ {
		if !j.found[i] {
			err = addCounter(log, j.group(), missingCounter(i), 1)
			left--
		}
	}
	return err
}

func (j *jsonLines) warnings(counted Counted) (out []string) {
	tasks := counted(j.group(), "tasks")
	for i, name := range j.Fields {
		if tasks > 0 && counted(j.group(), missingCounter(i)) == tasks {
			out = append(out, fmt.Sprintf("no JSON record has the field %q: check its spelling and case", name))
		}
	}
	return slices.Compact(out)
}
