// Package launcher writes the script with which a node starts each command of a job that has or asks for an
// environment; see shellcmd.Launcher.
//
// The node provides the environments, and names them in the variables of package envspec. The script activates them.
// A Launcher is safe for concurrent use while nothing changes it.
package launcher

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/frontend/envplan"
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
	Sites        []string // the directories of editable installs, relative to the working directory
	Shell        envplan.Shell

	Dir, Home string // the submitter's
}

// Environment is one that a job brings along.
type Environment struct {
	Variable string            // holds its path on the node
	Path     string            // the submitter's; "" if it was made for the job
	IsBase   bool              // conda calls it base
	Exports  map[string]string // the variables that conda sets for it
}

// Script returns the launcher's text.
func (l *Launcher) Script() []byte {
	var b bytes.Buffer
	assign := func(name, value string) { b.WriteString(name + "=" + quote(value) + "\n") }
	assign("_mn_job", l.job())
	assign("_mn_library", library())
	assign("_mn_sourcer", sourcer)
	assign("_mn_version", fmt.Sprintf("%x", sha256.Sum256([]byte(library()+sourcer+script)))[:16])
	b.WriteString(script)
	return b.Bytes()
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

func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
