package program

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
)

// The variables that a worker sets.
const (
	IndexVariable      = "MESHNODE_ARRAY_INDEX"
	CheckpointVariable = "MESHNODE_CHECKPOINT"
)

// The subjects of output lines that are not about a file, and the texts of a script's log.
const (
	ForeignSubject = "checkpoint of task" // the checkpoint was written by another task
	ResumeNote     = "resuming after step"
	StepNote       = "finished step"
)

// Files is a script's view of a file system. A file is never empty, so "" stands for a missing one.
type Files interface {
	Read(name string) string
	// Write replaces or removes a file.
	Write(name, content string)
}

// Process is what one run of a script gets from its machine.
type Process struct {
	Files          Files
	Index          string // of the task in its array, or "0"
	Getenv         func(name string) string
	Stdin          string
	Stdout, Stderr io.Writer
	// Sleep reports whether the process may go on afterward.
	Sleep func(time.Duration) bool
	// InOutage, if set, says whether a Flaky step fails now.
	InOutage func() bool
	// AfterStep, if set, is called with the number of each step that has been done, from 1.
	AfterStep func(step int)
}

// Run interprets the script, and returns its exit status. Each line of its output is "SUBJECT: VALUE".
func (s Script) Run(p Process) (status int) {
	if p.Getenv(InputVariable) != "" && p.Stdin != Input {
		return WrongInput
	}
	done := s.resume(p)
	for i, step := range s.Steps {
		number := i + 1
		if number <= done {
			continue
		}

		inOutage := step.Verb == Flaky && p.InOutage != nil && p.InOutage()
		if step.Verb == Exit || inOutage {
			return FailureStatus
		}
		s.do(p, step, number)
		if !p.Sleep(step.duration()) {
			return FailureStatus
		}

		fmt.Fprintln(p.Stderr, StepNote, number)
		if p.AfterStep != nil {
			p.AfterStep(number)
		}
	}
	return 0
}

// stateFile returns the path of the checkpoint, or "" if the run has none.
func (s Script) stateFile(p Process) string {
	if s.OwnCheckpoint {
		return s.CheckpointFile()
	}
	return p.Getenv(CheckpointVariable)
}

// resume returns the number of steps that the checkpoint covers.
func (s Script) resume(p Process) (done int) {
	if s.stateFile(p) == "" {
		return 0
	}
	owner, steps, found := strings.Cut(p.Files.Read(s.stateFile(p)), " ")
	if !found {
		return 0
	}

	done, _ = strconv.Atoi(steps) // a damaged checkpoint shows in the output
	fmt.Fprintln(p.Stderr, ResumeNote, done)
	if owner != p.Index {
		fmt.Fprintf(p.Stdout, "%s: %s\n", ForeignSubject, owner)
	}
	return done
}

func (s Script) do(p Process, step Step, number int) {
	mark := s.mark(number, p.Index)
	switch step.Verb {
	case Read:
		fmt.Fprintf(p.Stdout, "%s: %s\n", step.Arg, cmp.Or(p.Files.Read(step.Arg), "missing"))
	case Write:
		p.Files.Write(step.Arg, mark)
	case Append:
		p.Files.Write(step.Arg, p.Files.Read(step.Arg)+"+"+mark)
	case Remove:
		p.Files.Write(step.Arg, "")
	case Checkpoint:
		if state := s.stateFile(p); state != "" {
			p.Files.Write(state, fmt.Sprint(p.Index, " ", number))
		}
	case Print:
		fmt.Fprintf(p.Stdout, "%s: %s\n", Print, p.Getenv(Variable))
	case Token:
		fmt.Fprintf(p.Stdout, "%s: %t\n", Token, p.Getenv(Credential) != "")
	}
}

// mark returns what a step writes. No other script, step or task writes the same.
func (s Script) mark(step int, index string) string {
	return fmt.Sprintf("%s.%d/%s", s.Name, step, index)
}

// Tree holds files in memory, by their paths. It implements Files.
type Tree map[string]string

// Read implements Files.
func (t Tree) Read(name string) string { return t[name] }

// Write implements Files.
func (t Tree) Write(name, content string) {
	if content == "" {
		delete(t, name)
	} else {
		t[name] = content
	}
}
