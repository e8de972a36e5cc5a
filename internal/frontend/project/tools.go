package project

import (
	"path"
	"strings"

	"github.com/meshnode/meshnode/internal/base/disk"
)

// BuildTool downloads a project's dependencies into the user's home, which not even --project=all sends.
type BuildTool struct {
	Name     string
	Programs []string
	Manifest string // describes a project
	Cache    string // from the home
	Variable string // if set, its value replaces the part Movable of Cache
	Movable  string
	Fetch    string // a command that fills the cache

	List     string // names the dependencies
	mentions string // is in that list if it has any that must be downloaded
	vendored string // exists in a project that has its own copies
}

// BuildTools lists those that are known.
var BuildTools = []BuildTool{
	{
		Name: "Cargo", Programs: []string{"cargo"}, Manifest: "Cargo.toml", Cache: ".cargo/registry", Variable: "CARGO_HOME",
		Movable: ".cargo", Fetch: "cargo fetch", List: "Cargo.lock", mentions: `source = "`, vendored: "vendor",
	},
	{
		Name: "Go", Programs: []string{"go"}, Manifest: "go.mod", Cache: "go/pkg/mod", Variable: "GOMODCACHE",
		Movable: "go/pkg/mod", Fetch: "go mod download", List: "go.sum", mentions: "h1:", vendored: "vendor/modules.txt",
	},
	{
		Name: "Maven", Programs: []string{"mvn", "mvnw"}, Manifest: "pom.xml", Cache: ".m2/repository",
		Fetch: "mvn verify", List: "pom.xml", mentions: "<project", // even its plugins are downloaded
	},
}

// maxList is how much of a list of dependencies is searched.
const maxList = 1 << 20

// Downloads reports whether the tool needs its cache or a network to build the project in dir.
func (t BuildTool) Downloads(dir string) bool {
	if t.vendored != "" && isPresent(path.Join(dir, t.vendored)) {
		return false
	}
	list, _ := disk.ReadHead(path.Join(dir, t.List), maxList) // most projects have none
	return strings.Contains(string(list), t.mentions)
}

// LocalCache returns the path of the cache, given a function that reads the user's variables.
func (t BuildTool) LocalCache(getenv func(string) string) string {
	if moved := getenv(t.Variable); path.IsAbs(moved) {
		return path.Join(moved, strings.TrimPrefix(t.Cache, t.Movable))
	}
	return path.Join(getenv("HOME"), t.Cache)
}
