// Package harness is the command-line frame of a benchmark program. It keeps no state.
//
// Deprecated: The benchmarks no longer use this package. It remains for existing importers.
package harness

import (
	"context"
	"flag"
	"io"
	"os"

	"github.com/meshnode/meshnode/bench/internal/runner"
)

// Main calls run with this process's arguments and exits with the status that it returns. SIGINT and
// SIGTERM cancel the context.
func Main(run func(ctx context.Context, args []string, stdout, stderr io.Writer) int) {
	runner.Main(os.Args[1:], run)
}

// Program is a benchmark with options of type O and results of type R.
type Program[O, R any] runner.Suite[O, R]

// Run runs the program and returns the exit status: 1 for a failure and 2 for a usage error.
func (p *Program[O, R]) Run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	return (*runner.Suite[O, R])(p).Run(ctx, args, stdout, stderr)
}

// Parse parses args, which must contain only flags of f. For --help it prints usage and the flags,
// and returns flag.ErrHelp.
func Parse(f *flag.FlagSet, usage string, args []string, stderr io.Writer) error {
	return runner.ParseFlags(f, usage, args, stderr)
}

// Folder creates a temporary directory, which done removes unless keep is set.
func Folder(name string, keep bool, stderr io.Writer) (dir string, done func(), err error) {
	return runner.TempDir("", name, keep, stderr)
}

// PrintJSON prints v as indented JSON.
func PrintJSON(w io.Writer, v any) error { return runner.PrintJSON(w, v) }

// Missed returns an error if check is set and n targets were missed.
func Missed(check bool, n int) error { return runner.Missed(check, n) }
