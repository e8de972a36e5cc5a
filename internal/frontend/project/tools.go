package project

import (
	"path"
	"strings"

	"github.com/meshnode/meshnode/internal/base/bom"
	"github.com/meshnode/meshnode/internal/base/disk"
)

// BuildTool downloads a project's dependencies into the user's home, which not even --project=all sends.
type BuildTool struct {
	Name     string
	Programs []string
	Manifest string   // describes a project
	Caches   []string // from the home, unless the user has moved them
	Fetch    string   // a command that fills them

	List     string // names the dependencies
	mentions string // is in that list if it has any that must be downloaded
	vendored string // exists in a project that has its own copies
}

// The tools that are known.
var (
	Cargo = BuildTool{
		Name: "Cargo", Programs: []string{"cargo"}, Manifest: "Cargo.toml", Caches: []string{".cargo/registry", ".cargo/git"},
		Fetch: "cargo fetch", List: "Cargo.lock", mentions: `source = "`, vendored: "vendor",
	}
	Go = BuildTool{
		Name: "Go", Programs: []string{"go"}, Manifest: "go.mod", Caches: []string{"go/pkg/mod"},
		Fetch: "go mod download", List: "go.sum", mentions: "h1:", vendored: "vendor/modules.txt",
	}
	Maven = BuildTool{
		Name: "Maven", Programs: []string{"mvn", "mvnw"}, Manifest: "pom.xml", Caches: []string{".m2/repository"},
		Fetch: "mvn verify", List: "pom.xml", mentions: "<project", // even its plugins are downloaded
	}

	BuildTools = []BuildTool{Cargo, Go, Maven}
)

// maxList is how much of a list of dependencies is searched.
const maxList = 1 << 20

// Downloads reports whether the tool needs its cache or a network to build the project in dir.
func (t BuildTool) Downloads(dir string) bool {
	if t.vendored != "" && isPresent(path.Join(dir, t.vendored)) {
		return false
	}
	return t.Lists(dir, t.mentions)
}

// Lists reports whether the list of dependencies of the project in dir contains a string.
func (t BuildTool) Lists(dir, text string) bool {
	list, _ := disk.ReadHead(path.Join(dir, t.List), maxList) // most projects have none
	return strings.Contains(bom.Decode(list), text)
}
