package advice

import (
	"os"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/protocol"
)

func TestCommandAdvice(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"upper", "m.py"} {
		if err := os.WriteFile(name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		command, shipped, failed, want string
	}{
		{"upper", "dir/upper", "the command ended with exit status 127 (a command was not found on this node)\nsh: 1: upper: not found",
			"write ./upper instead"},
		{"upper -x", "", "ended with exit status 127\nsh: 1: upper: not found", "add --file upper, and call it ./upper"},
		{"cat | ./upper", "", "ended with exit status 127\nsh: 1: ./upper: not found", "add --file upper, and call it ./upper"},
		{"./upper", "upper", "ended with exit status 126 (found, but it cannot be executed)\nsh: 1: ./upper: Permission denied", "chmod +x"},
		{"python3 m.py", "", "ended with exit status 2\ncan't open file '/x/m.py'", "add --file m.py"},
		{"grep zzz", "", "ended with exit status 1\n", "exec:grep WORD || [ $? = 1 ]"},
		{"sort|egrep -v zzz", "", "ended with exit status 1", "exec:egrep WORD"},
		{"grep -q zzz", "", "ended with exit status 2\nusage", ""},
		{"cat upper.txt", "", "ended with exit status 1\ncat: upper.txt: No such file", ""},
		{"./upper", "upper", "ended with exit status 127\nsh: 1: tr: not found", ""},
		{"upper", "", "took more memory than it may", ""},
	} {
		spec := api.JobSpec{Map: api.ProgramSpec{Kind: protocol.Exec, Command: c.command}}
		if c.shipped != "" {
			spec.Files = []string{c.shipped}
		}
		if got := failedCommand(spec, withCause(api.JobStatus{Error: c.failed})); c.want == "" && got != "" || !strings.Contains(got, c.want) {
			t.Errorf("%q fails with %q: %q, want %q", c.command, c.failed, got, c.want)
		}
	}
}

func TestFailedTask(t *testing.T) {
	spec := api.JobSpec{Map: api.ProgramSpec{Kind: protocol.Exec, Command: "grep x"}}
	for failed, want := range map[string]string{
		ops.Check("frob", nil).Error(): "shows each node's version",
		"ended with exit status 1":     "[ $? = 1 ]; general",
		"took too long":                "general",
	} {
		if got := FailedTask(spec, api.JobStatus{Error: failed}, "general"); !strings.HasSuffix(got, want) {
			t.Errorf("%q: %q, want it to end with %q", failed, got, want)
		}
	}
}
