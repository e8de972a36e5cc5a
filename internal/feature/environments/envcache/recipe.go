package envcache

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"path"
	"slices"

	"github.com/meshnode/meshnode/internal/feature/environments/envspec"
	"github.com/meshnode/meshnode/internal/feature/environments/relocate"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/python"
)

// Names of the entries that hold environments. Their version is the submitter's name for them.
const (
	virtualName = "environment"
	condaName   = "conda environment"
)

// Recipe says how to make a tree. Of two entries with one name, that of the earlier field counts.
type Recipe struct {
	Name, Version string // see Package
	// Alias, if set, identifies the tree in place of all other fields.
	Alias string

	Texts map[string]string // files, by name
	Links []relocate.Link

	Plain        []protocol.CID // file sets that are used as they are
	Packages     []protocol.CID // see envspec.Tree
	Omit         []string       // the distributions to leave out
	Installation []protocol.CID // see envspec.Tree

	// OwnPython makes the Python scripts in the installation's bin run on the tree's interpreter.
	OwnPython bool
	// Foreign leaves out the installation's native programs and libraries.
	Foreign bool
}

// Sets returns all file sets of the recipe.
func (r *Recipe) Sets() []protocol.CID { return slices.Concat(r.Plain, r.Packages, r.Installation) }

// digest names the entry for a generation of the tree. Tasks choose aliases, so those cannot name other trees.
func (r *Recipe) digest(generation int) string {
	identity := r
	if r.Alias != "" {
		identity = &Recipe{Alias: r.Alias}
	}
	text, _ := json.Marshal([]any{identity, generation, python.BytecodeCache}) // it has only strings and numbers
	return fmt.Sprintf("%x", sha256.Sum256(text))
}

// CondaRecipe returns the recipe of a conda environment.
func CondaRecipe(t envspec.Tree) Recipe {
	return Recipe{Name: condaName, Version: t.Name, Packages: t.Packages, Installation: t.Installation}
}

// InterpreterRecipe returns the recipe of a Python that has come with a job.
func InterpreterRecipe(t envspec.Tree) Recipe {
	return Recipe{Name: "interpreter", Version: t.Name, Installation: t.Installation}
}

// VirtualRecipe returns the recipe of a virtual environment for an interpreter, whose own packages come last.
func VirtualRecipe(v *envspec.Virtual, interpreter envspec.Answer) Recipe {
	const sitesFile = "zz-node.pth"
	name := "python" + v.Probe.Version
	library := withABI(name, v.Probe.FreeThreaded)
	sites := ""
	for _, site := range interpreter.Sites {
		// A task may see this very environment at the path of the interpreter's own.
		sites += fmt.Sprintf("import os, site; os.path.exists(%+q) or site.addsitedir(%+q)\n", path.Join(site, sitesFile), site)
	}

	r := Recipe{
		Name: virtualName, Version: v.Name, Packages: v.Packages, Installation: v.Installation,
		Omit: interpreter.Omit, Foreign: interpreter.Foreign, OwnPython: true,
		Links: []relocate.Link{{Target: "lib", Name: "lib64"}},
		Texts: map[string]string{
			"pyvenv.cfg": "home = " + path.Dir(interpreter.Executable) + "\ninclude-system-site-packages = false\n",

			path.Join("lib", library, "site-packages", sitesFile): sites,
		},
	}
	programs := []string{"python", "python3", name}
	if v.Probe.FreeThreaded {
		programs = append(programs, library)
	}
	for _, program := range programs {
		r.Links = append(r.Links, relocate.Link{Target: interpreter.Executable, Name: "bin/" + program})
	}
	if searched := withABI(name, interpreter.FreeThreaded); searched != library {
		r.Links = append(r.Links, relocate.Link{Target: library, Name: "lib/" + searched})
	}
	return r
}

// withABI turns a name such as python3.14 into python3.14t for a free-threaded Python.
func withABI(name string, freeThreaded bool) string {
	if freeThreaded {
		return name + "t"
	}
	return name
}
