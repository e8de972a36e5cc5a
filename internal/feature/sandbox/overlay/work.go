package overlay

import (
	"path/filepath"

	"github.com/meshnode/meshnode/internal/feature/sandbox/pathset"
)

// InnerWorkDirs returns the directories that the kernel creates for a mount with the given scratch, outermost first.
func InnerWorkDirs(scratch string) []string {
	return pathset.Below(filepath.Join(scratch, workName), "work", "work/incompat", "work/incompat/volatile")
}
