package main

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const spec = `
type Spec struct {
	Name  string "json:\"name\""
	Steps []Step "json:\"steps\""
}
type Step struct{ Count int }
func (s *Spec) Check(Step) error { return nil }
func (s *Spec) Hidden() {}
`

// nodeAPI has names that the pages show, that an example uses, and that nothing mentions.
const nodeAPI = `
type Config struct{ Dir string; Guests *pool.Pool }
func Start(cfg Config, specs ...Spec) {}
func Stop() {}
func Unused() {}
type Record struct{ ID int "json:\"id\"" }
`

// released is a small module with one of everything that compat checks.
var released = map[string]string{
	"go.mod": "module example.com/m\n\ngo 1.27\n",
	"node/node.go": `package node
import "example.com/m/internal/pool"
` + nodeAPI + spec,
	"README.md": "Set `Config.Dir`, and call `node.Start` after `Spec.Check`.\n",
	"examples/stop/main.go": `package main
import "example.com/m/node"
func main() { node.Stop() }
`,
	"node/call/call.go": `package call
type Job[T any] struct{}
func (Job[T]) Wait() (value T) { return value }
type Host interface{ Name() string }
`,
	"internal/pool/pool.go": "package pool\ntype Pool struct{ Size int }\n",
	"internal/server/server.go": `package server
type kind struct { code string; sentinel error; status int }
var errGone error
var kinds = []kind{{"gone", errGone, 404}}
type size struct{ Bytes int "json:\"bytes\"" }
func handle(string, func()) {}
func reply(any) {}
func serve() { reply(size{}) }
func routes() { handle("GET /v1/size", serve) }
`,
	"cmd/meshnode/main.go": `package main
type command struct { Use string; Run func() }
func printJSON(any) {}
func newDF() command { return command{Use: "df PATH", Run: func() { printJSON(struct{ Free int }{}) }} }
func newRoot() []command { return []command{{Use: "meshnode"}, newDF()} }
func main() {}
`,
}

// moved is the same module after its types have moved to other packages.
var moved = map[string]string{
	"go.mod": released["go.mod"],
	"node/node.go": `package node
import ("example.com/m/api"; "example.com/m/internal/exec/pool")
type Spec = api.Spec
type Step = api.Step
` + nodeAPI,
	"README.md":                  released["README.md"],
	"node/call/call.go":          released["node/call/call.go"],
	"api/api.go":                 "package api\n" + spec,
	"internal/exec/pool/pool.go": released["internal/pool/pool.go"],
	"internal/server/server.go":  released["internal/server/server.go"],
	"cmd/meshnode/main.go":       released["cmd/meshnode/main.go"],
}

// tabled is the same module after its routes have become a table.
func tabled() map[string]string {
	files := maps.Clone(moved)
	files["internal/server/route/route.go"] = `package route
type Call[Q, A any] struct{}
func call[Q, A any](string) (c Call[Q, A]) { return c }
func (Call[Q, A]) Handle() {}
type Query struct{ Unit string "url:\"unit\" json:\"-\"" }
type Answer struct{ Bytes int "json:\"bytes\"" }
var Size = call[Query, Answer]("GET /v1/size")
`
	files["internal/server/server.go"] = `package server
import "example.com/m/internal/server/route"
type kind struct { code string; sentinel error; status int }
var errGone error
var kinds = []kind{{"gone", errGone, 404}}
var _ = route.Size
func routes() { route.Size.Handle() }
`
	return files
}

// loadFiles loads a module made of the given files, after replacing from with to in all of them.
func loadFiles(t *testing.T, files map[string]string, from, to string) *module {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		name = filepath.Join(dir, name)
		must(t, os.MkdirAll(filepath.Dir(name), 0o700))
		must(t, os.WriteFile(name, []byte(strings.ReplaceAll(text, from, to)), 0o600))
	}
	m, err := load(dir)
	must(t, err)
	return m
}

func newBaseline(t *testing.T, accepted string) string {
	t.Helper()
	dir := t.TempDir()
	must(t, record(loadFiles(t, released, "", ""), dir))
	must(t, os.WriteFile(filepath.Join(dir, acceptedFile), []byte(accepted), 0o600))
	return dir
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestChanges(t *testing.T) {
	baseline := newBaseline(t, "")
	for _, tc := range []struct{ name, from, to, want string }{
		{"types moved", "", "", ""},
		{"field added", "Count int", "Count, Limit int", ""},
		{"private type renamed", "size{}", "struct{ size }{}", ""},
		{"output behind an interface", "printJSON(struct{ Free int }{}) }} }", `printer(disk{}).print() }} }
type printer interface{ print() }
type disk struct{}
func (disk) print() { printJSON(struct{ Free int }{}) }`, ""},
		{"parameter renamed", "cfg Config", "c Config", ""},
		{"type parameter renamed", "[T]) Wait() (value T)", "[V]) Wait() (value V)", ""},
		{"undocumented function removed", "func Unused() {}", "", ""},
		{"undocumented method removed", "Hidden(", "hidden(", ""},
		{"undocumented JSON type removed", "type Record", "type record", ""},
		{"hook removed", "Guests *", "guests *", ""},
		{"shown function changed", "specs ...Spec", "specs []Spec", "node.Start func(node.Config, ...node.Spec): removed"},
		{"shown field removed", "Dir string;", "", "node.Config.Dir field string: removed"},
		{"function of an example removed", "func Stop() {}", "", "node.Stop func(): removed"},
		{"method of a documented package removed", "Wait()", "wait()", "node/call.Job.Wait func() T0: removed"},
		{"interface extended", "Name() string", "Name() string; Close()", "node/call.Host interface{Name() string}: removed"},
		{"moved field removed", "Count int", "", "node.Step.Count field int: removed"},
		{"moved field retyped", "Count int", "Count int64", "node.Step.Count field int: removed"},
		{"moved method removed", "Check(", "check(", "node.Spec.Check func(node.Step) error: removed"},
		{"moved method retyped", "Check(Step)", "Check(*Step)", "node.Spec.Check func(node.Step) error: removed"},
		{"alias replaced by a copy", "Step = api.Step", "Step api.Step", "node.Spec.Steps field []node.Step: removed"},
		{"JSON field renamed", `\"name\"`, `\"title\"`, "type node.Spec $.name string"},
		{"JSON field made optional", `\"name\"`, `\"name,omitempty\"`, "type node.Spec $.name string"},
		{"reply field retyped", "Bytes int", "Bytes string", "route GET /v1/size output $.bytes integer"},
		{"printed field renamed", "Free int", "Left int", "command meshnode df output $.Free integer"},
		{"route changed", "GET /v1", "POST /v1", "route GET /v1/size: removed"},
		{"error status changed", "404", "410", "error gone 404 errGone"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			err := check(loadFiles(t, moved, tc.from, tc.to), baseline)
			if tc.want == "" {
				must(t, err)
			} else if err == nil || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("got %v, want a finding with %q", err, tc.want)
			}
		})
	}
}

func TestRouteTable(t *testing.T) {
	must(t, check(loadFiles(t, tabled(), "", ""), newBaseline(t, "")))

	baseline := newBaseline(t, "")
	must(t, record(loadFiles(t, tabled(), "", ""), baseline))
	for _, tc := range []struct{ name, from, to, want string }{
		{"no handler", "route.Size.Handle()", "", "route GET /v1/size: removed"},
		{"parameter renamed", `url:\"unit`, `url:\"in`, "route GET /v1/size ?unit: removed"},
		{"reply field retyped", "Bytes int", "Bytes string", "route GET /v1/size output $.bytes integer"},
	} {
		if err := check(loadFiles(t, tabled(), tc.from, tc.to), baseline); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: got %v, want a finding with %q", tc.name, err, tc.want)
		}
	}
}

func TestAccepted(t *testing.T) {
	baseline := newBaseline(t, "# A reason.\nerror gone 404 errGone: removed or changed\npython: no longer true: f exists\nflag: a => b\n")
	must(t, check(loadFiles(t, moved, "404", "410"), baseline))
	if check(loadFiles(t, moved, "", ""), baseline) == nil {
		t.Error("a stale entry passed")
	}
}

func TestIncompleteBaseline(t *testing.T) {
	m := loadFiles(t, released, "", "")
	for _, name := range []string{goFile, httpFile, jsonFile} {
		baseline := newBaseline(t, "")
		must(t, os.Truncate(filepath.Join(baseline, name), 0))
		if check(m, baseline) == nil {
			t.Errorf("the check passed with an empty %s", name)
		}
		must(t, os.Remove(filepath.Join(baseline, name)))
		if check(m, baseline) == nil {
			t.Errorf("the check passed without %s", name)
		}
	}
}
