// Package squares generates a job with a known result: each task reads one line with a number and
// prints the number and its square. Its functions are safe for concurrent use.
package squares

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// LineBytes is the usual length of an input line.
const LineBytes = 16

// Command is a shell command that computes the expected result.
const Command = `while read k; do echo $k $((k*k)); done`

// funcName is the name under which [Funcs] registers its function.
const funcName = "squares"

// Input describes a job's input.
type Input struct {
	Tasks int
	First int // the first task's number
	Line  int // bytes in a line; the default is LineBytes
	// Lengths holds how long each task takes, if the tasks run [Funcs]. It replaces Tasks.
	Lengths []time.Duration
}

// Job is a job that is ready to submit.
type Job struct {
	Spec        node.JobSpec
	Input, Want []byte
}

// New writes an input to path, and returns a job of one task for each line. The tasks run the shell
// command or, if that is empty, the function of [Funcs].
func New(path string, in Input, command string) (*Job, error) {
	line := cmp.Or(in.Line, LineBytes)
	j := &Job{Spec: node.JobSpec{
		Name: filepath.Base(path), Inputs: []string{path}, Split: int64(line), Mode: protocol.Strict,
	}}
	j.Spec.Map = node.ProgramSpec{Kind: protocol.Exec, Command: command}
	if command == "" {
		j.Spec.Map = node.ProgramSpec{Kind: protocol.Func, Func: funcName}
	}
	for i := range max(in.Tasks, len(in.Lengths)) {
		k := in.First + i
		text := strconv.Itoa(k)
		if in.Lengths != nil {
			text = fmt.Sprintf("%d %d", k, in.Lengths[i])
		}
		j.Input = fmt.Appendf(j.Input, "%-*s\n", line-1, text)
		j.Want = fmt.Appendf(j.Want, "%d %d\n", k, k*k)
	}
	return j, os.WriteFile(path, j.Input, 0o600)
}

// Verify fetches the job's result and compares it with the expected bytes. It saves a wrong result in
// the temporary directory.
func (j *Job) Verify(ctx context.Context, c cluster.JobClient, id protocol.CID) error {
	var got bytes.Buffer
	if _, err := c.Result(ctx, id, &got); err != nil {
		return fmt.Errorf("collecting the result of job %s: %w", id, err)
	}
	if bytes.Equal(got.Bytes(), j.Want) {
		return nil
	}
	kept := filepath.Join(os.TempDir(), id.String()+".wrong")
	return errors.Join(fmt.Errorf("the result of job %s is wrong; see %s", id, kept),
		os.WriteFile(kept, got.Bytes(), 0o600))
}

// Delay spends a task's time. It fails if ctx is canceled first.
type Delay func(ctx context.Context, length time.Duration) error

// Funcs returns a node's functions for inputs with Lengths.
func Funcs(delay Delay) map[string]node.Func {
	return map[string]node.Func{funcName: func(ctx context.Context, in io.Reader, out, _ io.Writer) error {
		lines := bufio.NewScanner(in)
		for lines.Scan() {
			var k int
			var length time.Duration
			if _, err := fmt.Sscan(lines.Text(), &k, &length); err != nil {
				return fmt.Errorf("reading a task: %w", err)
			}
			if err := delay(ctx, length); err != nil {
				return err
			}
			fmt.Fprintf(out, "%d %d\n", k, k*k)
		}
		return lines.Err()
	}}
}
