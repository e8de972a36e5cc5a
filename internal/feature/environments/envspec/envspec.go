// Package envspec describes the environments that a job brings along. The submitter writes the description, and
// each worker's node provides the environments before it starts a command.
//
// The package has only values, which are safe for concurrent use while nothing changes them.
package envspec

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"

	"github.com/meshnode/meshnode/protocol"
)

const (
	// FileName is the file of a program that holds a Job as JSON. Commands do not see it.
	FileName = ".meshnode-environments"
	// MaxSize limits that file.
	MaxSize = 4 << 20
)

// The variables in which the node tells a job's launcher where the environments are.
const (
	CondaVar   = "MESHNODE_CONDA"
	VirtualVar = "MESHNODE_VENV"
	// InterpreterVar is set if the virtual environment runs on the Python that has come with the job.
	InterpreterVar = "MESHNODE_INTERPRETER"
)

// ExtraVar returns the variable of the i-th conda environment that is not active.
func ExtraVar(i int) string { return fmt.Sprintf("MESHNODE_EXTRA_%d", i) }

// Job lists the environments of a job.
type Job struct {
	Conda   []Conda  `json:"conda,omitempty"`
	Virtual *Virtual `json:"virtual,omitempty"`
}

// Tree names the file sets of a directory. Of two entries with one name, the earlier counts.
type Tree struct {
	Name string `json:"name"` // for people
	// Packages have a directory for each Python distribution, with its files as they are in the environment.
	Packages []protocol.CID `json:"packages,omitempty"`
	// Installation has the other files, with a manifest; see package relocate.
	Installation []protocol.CID `json:"installation,omitempty"`
}

// Conda is a conda environment.
type Conda struct {
	Tree
	Variable string `json:"variable"`
	// Python, if set, is asked whether the environment's interpreter can run on the node.
	Python *Probe `json:"python,omitempty"`
}

// Virtual is a virtual environment, which needs an interpreter.
type Virtual struct {
	Tree
	Probe Probe `json:"probe"`
	// Candidates are the names and paths under which the node may have that interpreter.
	Candidates []string `json:"candidates"`
	// Interpreter, if set, is the submitter's, or a build of its version for the workers.
	Interpreter *Interpreter `json:"interpreter,omitempty"`
}

// Interpreter is a Python that works at any path.
type Interpreter struct {
	Tree
	OS   string `json:"os"`
	Arch string `json:"arch"`
}

// Probe asks an interpreter whether it suits a job.
type Probe struct {
	Version string `json:"version"` // such as 3.12
	// FreeThreaded says that the submitter's Python is such a build, which has its packages in lib/python3.14t.
	FreeThreaded bool `json:"free_threaded,omitempty"`
	// Program is Python source that prints an Answer. Its argument is "sent" for an interpreter that has
	// come with the job.
	Program string `json:"program"`
}

// Answer is what a Probe finds.
type Answer struct {
	Problem    string   `json:"problem"` // why the job cannot run on the interpreter, or ""
	Executable string   `json:"executable"`
	Sites      []string `json:"sites"`   // the directories of its own packages
	Omit       []string `json:"omit"`    // the distributions that it cannot run, and has at the same versions
	Foreign    bool     `json:"foreign"` // it cannot run the submitter's native programs

	FreeThreaded bool `json:"free_threaded"` // see Probe
}

var (
	variablePattern = regexp.MustCompile(`^MESHNODE_(CONDA|EXTRA_\d+)$`)
	versionPattern  = regexp.MustCompile(`^\d+\.\d+$`)

	errVersion = errors.New("invalid version of Python")
)

// Decode parses and checks a description.
func Decode(data []byte) (job Job, err error) {
	if err := json.Unmarshal(data, &job); err != nil {
		return job, err
	}
	if len(job.Conda) > protocol.MaxContent {
		return job, fmt.Errorf("more than %d environments", protocol.MaxContent)
	}
	for _, conda := range job.Conda {
		if !variablePattern.MatchString(conda.Variable) {
			return job, fmt.Errorf("invalid variable %q", conda.Variable)
		}
		if conda.Python != nil && !versionPattern.MatchString(conda.Python.Version) {
			return job, errVersion
		}
	}
	if job.Virtual != nil && !versionPattern.MatchString(job.Virtual.Probe.Version) {
		return job, errVersion
	}
	return job, nil
}

// LibcLabel starts the automatic label that names a node's C library, such as glibc-2.36, musl or macOS-14.5.
const LibcLabel = "meshnode/libc="
