// Package launcher writes the script with which a node starts each command of a job that has or asks for an
// environment; see command.Launcher.
//
// The script passes the command along a chain of programs, each of which executes the next: those that put the
// environments into the node's cache and lock them there, and then the script itself, which activates them.
// A Launcher is safe for concurrent use while nothing changes it.
package launcher

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/cli/node/envtree"
	"github.com/meshnode/meshnode/internal/frontend/envplan"
)

// The variables in which a program of the chain passes on the path of the active environments.
const (
	CondaVar   = "MESHNODE_CONDA"
	VirtualVar = "VIRTUAL_ENV"
)

var (
	//go:embed launcher.sh
	script string
	//go:embed source.sh
	sourcer string
	//go:embed shell
	libraryParts embed.FS
)

// library returns the text of a task's shell.sh, which has the commands that scripts use.
func library() (text string) {
	parts, _ := libraryParts.ReadDir("shell") // they are embedded
	for _, part := range parts {
		data, _ := libraryParts.ReadFile("shell/" + part.Name())
		text += string(data)
	}
	return text
}

var variableName = regexp.MustCompile(`^[A-Za-z_]\w*$`)

// Launcher describes the environments of a job's commands.
type Launcher struct {
	Environments []Environment
	// Python is a script that provides the active environment with Python, and executes its arguments. An
	// archive follows it.
	Python []byte
	Tree   *envtree.Tree // the files of that environment that its distributions do not cover
	Sites  []string      // the directories of editable installs, relative to the working directory
	Shell  envplan.Shell

	Dir, Home string // the submitter's
}

// Environment is one that a job brings along.
type Environment struct {
	Variable string            // holds its path on the node
	Path     string            // the submitter's; "" if it was made for the job
	IsBase   bool              // conda calls it base
	Exports  map[string]string // the variables that conda sets for it
	Tree     *envtree.Tree     // its files, unless Launcher.Python provides it
}

// Description is the argument of meshnode env run.
type Description struct {
	envtree.Tree
	Variable string `json:"variable"`
}

// ExtraVar returns the Environment.Variable of the i-th environment that is not active.
func ExtraVar(i int) string { return fmt.Sprintf("MESHNODE_EXTRA_%d", i) }

// Save writes the launcher to a file, unless that has it already.
func (l *Launcher) Save(path string) error {
	var b bytes.Buffer
	assign := func(name, value string) { b.WriteString(name + "=" + quote(value) + "\n") }
	assign("_mn_job", l.job())
	assign("_mn_fetchers", l.fetchers())
	assign("_mn_tree", "")
	if l.Tree != nil {
		assign("_mn_tree", encode(l.Tree))
	}
	assign("_mn_library", library())
	assign("_mn_sourcer", sourcer)
	assign("_mn_version", fmt.Sprintf("%x", sha256.Sum256([]byte(library()+sourcer+script)))[:16])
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

// fetchers returns the words that start the chain for the environments that the node's program provides.
func (l *Launcher) fetchers() (words string) {
	for _, e := range l.Environments {
		if e.Tree != nil {
			words += `"$MESHNODE_PROGRAM" env run ` + quote(encode(Description{*e.Tree, e.Variable})) + " -- "
		}
	}
	return words
}

// job returns the code that describes the job to the library; see shell/1-common.sh.
func (l *Launcher) job() string {
	var b strings.Builder
	flags := map[string]bool{
		"commands": l.Shell.Commands, "optional_modules": l.Shell.OptionalModules, "skips_base": l.Shell.SkipsBase,
		"stands_in": l.Shell.StandsIn, "replaces_uv": l.Shell.ReplacesUV, "uses_aliases": l.Shell.UsesAliases,
	}
	for _, name := range slices.Sorted(maps.Keys(flags)) {
		fmt.Fprintf(&b, "_mn_%s=%t\n", name, flags[name])
	}
	b.WriteString("_mn_sent_path=" + quote(strings.Join(l.Shell.Path, ":")) + "\n")
	b.WriteString("_mn_sent_modules=:")
	for _, m := range l.Shell.Modules {
		if m.Sent {
			b.WriteString(quote(m.Name) + ":")
		}
	}
	b.WriteString("\n_mn_sites=")
	for _, site := range l.Sites {
		b.WriteString(`"$MESHNODE_START"/` + quote(site) + ":")
	}
	b.WriteString("\n_mn_each_environment() {\n")
	for _, e := range l.Environments {
		fmt.Fprintf(&b, "\"$1\" %s %s %s && return\n", e.Variable, quote(e.exports()), strings.Join(l.names(e), " "))
	}
	b.WriteString("return 1\n}\n_mn_known_module() {\n_mn_remedy=\ncase $1 in\n")
	for _, m := range l.Shell.Modules {
		b.WriteString(quote(m.Name) + ") _mn_remedy=" + quote(m.Remedy) + " && _mn_have")
		for _, dir := range m.Dirs {
			b.WriteString(" " + quote(dir))
		}
		for _, name := range sortedNames(m.Paths) {
			fmt.Fprintf(&b, " && _mn_prepend %s %s", name, quote(m.Paths[name]))
		}
		b.WriteString(" ;;\n")
	}
	b.WriteString("*) return 1 ;;\nesac\n}\n")
	return b.String()
}

// names returns words for the names and paths by which a script may call an environment.
func (l *Launcher) names(e Environment) (words []string) {
	if e.Path == "" {
		return []string{"''"}
	}
	words = []string{quote(filepath.Base(e.Path)), quote(e.Path)}
	if e.IsBase {
		words[0] = "base"
	}
	if rest, inHome := strings.CutPrefix(e.Path, l.Home+"/"); inHome && l.Home != "" {
		words = append(words, `"${HOME-}"/`+quote(rest))
	}
	if relative, err := filepath.Rel(l.Dir, e.Path); err == nil {
		words = append(words, `"$MESHNODE_START"/`+quote(relative))
	}
	return words
}

// exports returns code that sets conda's variables, with the node's path of the environment.
func (e Environment) exports() (code string) {
	for _, name := range sortedNames(e.Exports) {
		parts := strings.Split(e.Exports[name], e.Path)
		for i, part := range parts {
			parts[i] = quote(part)
		}
		code += "export " + name + "=" + strings.Join(parts, `"$CONDA_PREFIX"`) + "\n"
	}
	return code
}

// sortedNames returns the names that a shell accepts for variables.
func sortedNames(variables map[string]string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(variables)), func(name string) bool { return !variableName.MatchString(name) })
}

func encode(value any) string {
	text, _ := json.Marshal(value) // it has only strings and numbers
	return string(text)
}

func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
