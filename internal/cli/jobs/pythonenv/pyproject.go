package pythonenv

import (
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/meshnode/meshnode/internal/base/bom"
	"github.com/meshnode/meshnode/internal/frontend/envplan"
)

// pyproject is a part of a pyproject.toml. It answers the two questions that uv sync would, and uv pip does not:
// whether to install the project itself, and which groups.
type pyproject struct {
	BuildSystem *struct{}      `toml:"build-system"`
	Groups      map[string]any `toml:"dependency-groups"`
	Tool        struct {
		UV struct {
			Package         *bool
			DefaultGroups   any `toml:"default-groups"` // a list, or "all"
			DevDependencies any `toml:"dev-dependencies"`
		}
		Poetry struct{ Group map[string]any }
	}
}

// isPackage reports whether uv would install the project itself.
func (d pyproject) isPackage() bool {
	if d.Tool.UV.Package != nil {
		return *d.Tool.UV.Package
	}
	return d.BuildSystem != nil
}

// isDefault reports whether uv sync installs a group without being asked.
func (d pyproject) isDefault(group string) bool {
	switch defaults := d.Tool.UV.DefaultGroups.(type) {
	case nil:
		return group == "dev"
	case []any:
		return slices.Contains(defaults, any(group))
	default:
		return defaults == "all"
	}
}

// spellOut returns flags of uv sync as those of uv pip, which has neither default groups nor --all-groups.
func (d pyproject) spellOut(selection []string) (flags []string) {
	groups := slices.Sorted(maps.Keys(d.Groups))
	if d.Tool.UV.DevDependencies != nil && !slices.Contains(groups, "dev") {
		groups = append(groups, "dev")
	}

	for _, group := range groups {
		if d.isDefault(group) || slices.Contains(selection, "--all-groups") {
			flags = append(flags, "--group="+group)
		}
	}
	for _, flag := range selection {
		if flag != "--all-groups" {
			flags = append(flags, flag)
		}
	}
	return flags
}

// checkForPip names the cause if pip could not parse a pyproject.toml, for which pip only prints a traceback.
func checkForPip(path string) error {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil // pip reports a file that it needs
	}
	if bom.Decode(content) != string(content) {
		return fmt.Errorf("%s starts with a byte order mark, which pip cannot read; save it as UTF-8 without one", path)
	}
	return envplan.ReadTOML(path, new(pyproject))
}
