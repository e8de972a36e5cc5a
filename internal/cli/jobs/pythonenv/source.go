package pythonenv

import (
	"os"
	"path/filepath"

	"github.com/meshnode/meshnode/internal/cli/jobs/pyrun"
	"github.com/meshnode/meshnode/internal/frontend/envplan"
)

// parts is what a source refers to. It has tools, an interpreter, both, or a project.
type parts struct {
	tools        string // a conda environment without Python
	interpreter  string
	project      string // the directory of a pyproject.toml, whose environment is yet to be made
	requirements string // a file to install for the interpreter, in place of its own packages

	isFresh   bool     // its tool has just brought it up to date
	listing   string   // the file that the interpreter's packages were installed from, if that is known
	selection []string // uv's flags for the extras and groups of that file
}

func resolve(source string) (p parts, err error) {
	prefix := os.Getenv("VIRTUAL_ENV")
	if source == envplan.Active {
		if conda := os.Getenv("CONDA_PREFIX"); envplan.HasOnlyTools(conda) {
			p.tools = conda
		}
	} else {
		info, err := os.Stat(source)
		switch {
		case err != nil:
			return p, err
		case filepath.Base(source) == envplan.ProjectFile:
			p.project, err = filepath.Abs(filepath.Dir(source))
			return p, err
		case !info.IsDir():
			p.requirements = source
		case envplan.HasOnlyTools(source):
			p.tools = source
			prefix = ""
		default:
			prefix = source
		}
	}
	if p.tools == "" || prefix != "" {
		p.interpreter, err = pyrun.Interpreter(prefix)
	}
	return p, err
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
