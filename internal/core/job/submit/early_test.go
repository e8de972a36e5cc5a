package submit

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

func TestReadsInPlace(t *testing.T) {
	const input = "/data/in"
	script := filepath.Join(t.TempDir(), "map.py")
	if err := os.WriteFile(script, []byte(`open("/data/in", "w")`), 0o600); err != nil {
		t.Fatal(err)
	}
	command := func(text string) api.ProgramSpec { return api.ProgramSpec{Kind: protocol.Exec, Command: text} }
	for name, c := range map[string]struct {
		spec api.JobSpec
		want bool
	}{
		"a plain command":         {api.JobSpec{Map: command("awk '{print $1}'")}, true},
		"a longer name":           {api.JobSpec{Map: command("grep -f /data/in.patterns /data/index")}, true},
		"its path":                {api.JobSpec{Map: command("sort -o /data/in")}, false},
		"its name in a directory": {api.JobSpec{Map: command(`tee "$HOME"/in | wc`)}, false},
		"in a variable":           {api.JobSpec{Map: command(`tee "$F"`), Env: []string{"F=/data/in"}}, false},
		"in a script":             {api.JobSpec{Map: command("python3 map.py"), Files: []string{script}}, false},
		"beside a module":         {api.JobSpec{Map: api.ProgramSpec{Kind: protocol.Wasm}, Files: []string{script}}, true},
		"commands of each":        {api.JobSpec{Map: api.ProgramSpec{Kind: protocol.Exec, Errands: true}}, false},
		"content":                 {api.JobSpec{Map: command("cat"), Content: []string{input}}, false},
	} {
		if got := readsInPlace(&c.spec, input); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
