// Package squares generates a job with a known result: each task reads a number and prints it with
// its square. Its functions are safe for concurrent use.
//
// Deprecated: The benchmarks no longer use this package. It remains for existing importers.
package squares

import "github.com/meshnode/meshnode/bench/internal/squares"

const (
	LineBytes = squares.LineBytes // length of an input line, and so of a split
	Command   = squares.Command   // shell command that computes the expected result
)

// Write writes the input for the given number of tasks to path and returns the expected result.
func Write(path string, tasks int) ([]byte, error) {
	job, err := squares.New(path, squares.Input{Tasks: tasks}, Command)
	if err != nil {
		return nil, err
	}
	return job.Want, nil
}
