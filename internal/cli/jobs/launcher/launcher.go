// Package launcher writes the script with which a node starts each command of a job that has an environment;
// see command.Launcher.
//
// The script passes the command along a chain of programs, each of which executes the next: those that put the
// environment into the node's cache and lock it there, and then the script itself, which activates it.
// A Launcher is safe for concurrent use while nothing changes it.
package launcher

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/cli/node/envtree"
)

// CondaVar is the variable in which a program of the chain passes on the path of a conda environment.
const CondaVar = "MESHNODE_CONDA"

//go:embed launcher.sh
var script string

var variableName = regexp.MustCompile(`^[A-Za-z_]\w*$`)

// Launcher describes the environment of a job's commands.
type Launcher struct {
	// Conda is the submitter's path of the conda environment, if there is one.
	Conda     string
	Variables map[string]string // those that conda sets for it
	Tools     *envtree.Tree     // its files, if it has no Python
	// Python is a script that provides the Python environment and executes its arguments. An archive follows it.
	Python []byte
	Tree   *envtree.Tree // the files of that environment that its distributions do not cover
}

// Save writes the launcher to a file, unless that has it already.
func (l *Launcher) Save(path string) error {
	var b bytes.Buffer
	assign := func(name, value string) { b.WriteString(name + "=" + quote(value) + "\n") }
	assign("_mn_conda", l.Conda)
	assign("_mn_exports", l.exports())
	assign("_mn_tools", describe(l.Tools))
	assign("_mn_tree", describe(l.Tree))
	b.WriteString(script)
	if len(l.Python) == 0 {
		b.WriteString("exec \"$@\"\n")
	}
	b.Write(l.Python)
	if saved, err := os.ReadFile(path); err == nil && bytes.Equal(saved, b.Bytes()) {
		return nil // a node may be reading it for an earlier job
	}
	return os.WriteFile(path, b.Bytes(), 0o644)
}

// exports returns code that sets conda's variables, with the node's path of the environment.
func (l *Launcher) exports() (code string) {
	for _, name := range slices.Sorted(maps.Keys(l.Variables)) {
		if variableName.MatchString(name) {
			parts := strings.Split(l.Variables[name], l.Conda)
			for i, part := range parts {
				parts[i] = quote(part)
			}
			code += "export " + name + "=" + strings.Join(parts, `"$CONDA_PREFIX"`) + "\n"
		}
	}
	return code
}

func describe(tree *envtree.Tree) string {
	if tree == nil {
		return ""
	}
	text, _ := json.Marshal(tree) // it has only strings and numbers
	return string(text)
}

func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
