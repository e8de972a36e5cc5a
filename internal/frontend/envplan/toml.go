package envplan

import (
	"errors"
	"fmt"
	"os"

	"github.com/pelletier/go-toml/v2"

	"github.com/meshnode/meshnode/internal/base/bom"
)

// ReadTOML decodes a file such as pyproject.toml into v. An error names the file and the line.
func ReadTOML(path string, v any) error {
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	err = toml.Unmarshal([]byte(bom.Decode(content)), v)
	if malformed, ok := errors.AsType[*toml.DecodeError](err); ok {
		line, _ := malformed.Position()
		return fmt.Errorf("%s, line %d: %w", path, line, err)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// declaresProject reports whether a pyproject.toml describes an environment, and not only the settings of tools. A
// malformed one counts up to its mistake, which its installation then reports.
func declaresProject(path string) bool {
	if !isRegular(path) {
		return false
	}
	var file struct {
		Project *struct{}
		Tool    struct {
			UV struct{ Workspace *struct{} }
		}
	}
	_ = ReadTOML(path, &file) // a mistake in the settings of a tool must not stop a job
	return file.Project != nil || file.Tool.UV.Workspace != nil
}

// replacesSource reports whether Cargo's settings name a mirror.
func replacesSource(path string) bool {
	var settings struct {
		Source map[string]struct {
			ReplaceWith string `toml:"replace-with"`
		}
	}
	if ReadTOML(path, &settings) != nil {
		return false // most users have none, and Cargo itself refuses malformed ones
	}
	for _, source := range settings.Source {
		if source.ReplaceWith != "" {
			return true
		}
	}
	return false
}
