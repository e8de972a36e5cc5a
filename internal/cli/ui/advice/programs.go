package advice

import (
	"path/filepath"
	"strings"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/shellword"
)

// ForProgram says which command runs a file that was given to another one. It returns "" unless
// the file's extension or first line shows what it is.
func ForProgram(name string) string {
	quoted := shellword.Path(name)
	asScript := "run a script with: meshnode submit --wait " + quoted
	switch strings.ToLower(filepath.Ext(name)) {
	case ".py", ".sh", ".bash", ".r", ".jl", ".pl", ".rb", ".js", ".sbatch", ".slurm":
		return asScript
	case ".sql":
		return "run a query with: meshnode sql - < " + quoted
	case ".go", ".wasm":
		return "run a map program with: meshnode run --map " + quoted + " --in PATH"
	}
	if !IsLocalFile(name) { // reading a pipe would consume it
		return ""
	}
	const shebang = "#!"
	if head, err := disk.ReadHead(name, int64(len(shebang))); err == nil && string(head) == shebang {
		return asScript
	}
	return ""
}
