// Package runner is the command-line frame of a benchmark suite: it parses flags, runs the
// measurement, prints the report and chooses the exit status. The package keeps no state.
package runner

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
)

// Main calls run with args and exits with the status that it returns. SIGINT and SIGTERM cancel
// the context.
func Main(args []string, run func(ctx context.Context, args []string, stdout, stderr io.Writer) int) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	status := run(ctx, args, os.Stdout, os.Stderr)
	stop()
	os.Exit(status)
}

// Suite is a benchmark with options of type O and results of type R.
type Suite[O, R any] struct {
	Name string
	// Parse parses and validates the flags.
	Parse func(args []string, stderr io.Writer) (O, error)
	// Measure runs the trials. It may return partial results with an error.
	Measure func(ctx context.Context, o O, stderr io.Writer) ([]R, error)
	// Report prints the results, and fails if they are unacceptable.
	Report func(stdout io.Writer, o O, results []R) error
}

// Run runs the suite and returns the exit status: 1 for a failure and 2 for a usage error.
func (s *Suite[O, R]) Run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	o, err := s.Parse(args, stderr)
	if errors.Is(err, flag.ErrHelp) {
		return 0
	}
	if err != nil {
		fmt.Fprintf(stderr, "%s: %v\nhint: see: go run ./bench %s --help\n", s.Name, err, s.Name)
		return 2
	}
	results, err := s.Measure(ctx, o, stderr)
	if len(results) > 0 {
		err = errors.Join(err, s.Report(stdout, o, results))
	}
	if err != nil {
		fmt.Fprintf(stderr, "%s: %v\n", s.Name, err)
		return 1
	}
	return 0
}

// ParseFlags parses args, which must contain only flags of f. For --help it prints usage and the
// flags, and returns flag.ErrHelp.
func ParseFlags(f *flag.FlagSet, usage string, args []string, stderr io.Writer) error {
	f.SetOutput(io.Discard) // Run prints the error
	f.Usage = func() {}
	err := f.Parse(args)
	switch {
	case errors.Is(err, flag.ErrHelp):
		fmt.Fprint(stderr, usage)
		f.SetOutput(stderr)
		f.PrintDefaults()
	case err == nil && f.NArg() > 0:
		err = fmt.Errorf("unexpected argument %q", f.Arg(0))
	}
	return err
}

// TempDir creates a directory in parent, or else in the temporary directory. cleanup removes it, unless
// keep is set, in which case TempDir prints its path.
func TempDir(parent, name string, keep bool, stderr io.Writer) (dir string, cleanup func(), err error) {
	if parent, err = filepath.Abs(cmp.Or(parent, os.TempDir())); err == nil {
		err = os.MkdirAll(parent, 0o700)
	}
	if err == nil {
		dir, err = os.MkdirTemp(parent, name+"-")
	}
	if err != nil {
		return "", nil, fmt.Errorf("creating a directory: %w", err)
	}
	if keep {
		fmt.Fprintln(stderr, "keeping directories and logs in", dir)
		return dir, func() {}, nil
	}
	return dir, func() { _ = os.RemoveAll(dir) }, nil
}

// PrintJSON prints v as indented JSON.
func PrintJSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

// Missed returns an error if check is set and n targets were missed.
func Missed(check bool, n int) error {
	if check && n > 0 {
		return fmt.Errorf("%d targets were missed", n)
	}
	return nil
}
