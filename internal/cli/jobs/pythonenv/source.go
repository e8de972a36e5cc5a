package pythonenv

import (
	"os"
	"path/filepath"

	"github.com/meshnode/meshnode/internal/cli/jobs/pyrun"
)

// Active is the source that stands for the environment in which the user runs the command.
const Active = "active"

// parts is what a source refers to. It has tools, an interpreter, or both.
type parts struct {
	tools        string // a conda environment without Python
	interpreter  string
	requirements string // a file to install for the interpreter, in place of its own packages
}

func resolve(source string) (p parts, err error) {
	prefix := os.Getenv("VIRTUAL_ENV")
	if source == Active {
		if conda := os.Getenv("CONDA_PREFIX"); hasOnlyTools(conda) {
			p.tools = conda
		}
	} else {
		info, err := os.Stat(source)
		switch {
		case err != nil:
			return p, err
		case !info.IsDir():
			p.requirements = source
		case hasOnlyTools(source):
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

func hasOnlyTools(prefix string) bool {
	return isConda(prefix) && !exists(filepath.Join(prefix, "bin", "python3"))
}

func isConda(prefix string) bool {
	return prefix != "" && exists(filepath.Join(prefix, "conda-meta"))
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
