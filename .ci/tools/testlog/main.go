// Command testlog reads the output of "go test -json", and prints what "go test" prints without that flag: a line
// for each package, and the output of the tests that have failed or did not end.
//
//	go test -json ./... | testlog TIMES
//
// It appends a line to the file TIMES for each test and subtest that ends, with its seconds and its name.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
)

const module = "github.com/meshnode/meshnode/"

// event is a line of input; see "go doc test2json".
type event struct {
	Action  string
	Package string
	Test    string
	Output  string
	Elapsed float64
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "testlog:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 1 {
		return errors.New("usage: go test -json ... | testlog TIMES")
	}
	times, err := os.OpenFile(args[0], os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(convert(os.Stdin, os.Stdout, times), times.Close())
}

func convert(events io.Reader, out, times io.Writer) error {
	held := map[string][]event{} // for each package that has not ended, the output that may yet be printed
	for decoder := json.NewDecoder(events); ; {
		var e event
		if err := decoder.Decode(&e); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("reading the events: %w", err)
		}

		hasEnded := e.Action == "pass" || e.Action == "fail" || e.Action == "skip"
		switch {
		case e.Action == "build-output":
			fmt.Fprint(out, e.Output)
		case e.Action == "output" && !isProgress(e.Output):
			held[e.Package] = append(held[e.Package], e)
		case hasEnded && e.Test == "":
			printPackage(out, held[e.Package], e.Action == "fail")
			delete(held, e.Package)
		case hasEnded:
			fmt.Fprintf(times, "%.0f %s %s\n", e.Elapsed, strings.TrimPrefix(e.Package, module), e.Test)
			if e.Action != "fail" {
				held[e.Package] = slices.DeleteFunc(held[e.Package], func(line event) bool { return line.Test == e.Test })
			}
		}
	}
}

// isProgress reports whether a line only says that a test starts, pauses or continues.
func isProgress(line string) bool { return strings.HasPrefix(line, "=== ") }

// printPackage prints the lines of a package, of which the last has the verdict. Tests run in parallel, so it
// groups the lines by test.
func printPackage(out io.Writer, lines []event, failed bool) {
	if len(lines) == 0 {
		return
	}
	details, verdict := lines[:len(lines)-1], lines[len(lines)-1]
	if failed {
		slices.SortStableFunc(details, func(a, b event) int { return strings.Compare(a.Test, b.Test) })
		for _, line := range details {
			fmt.Fprint(out, line.Output)
		}
	}
	fmt.Fprint(out, verdict.Output)
}
