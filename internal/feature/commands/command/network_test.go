package command

import (
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
)

func TestSandboxKeepsMPICHFromReadingOtherProcesses(t *testing.T) {
	const name = "MPIR_CVAR_CH4_CMA_ENABLE"
	for kind, c := range map[string]struct {
		setup Setup
		given []string
		want  string
	}{
		"no sandbox":       {},
		"a sandbox":        {setup: Setup{Sandbox: &sandbox.Policy{}}, want: "0"},
		"a rank":           {setup: Setup{Sandbox: &sandbox.Policy{}, Network: Network{Env: []string{"HYDRA_IFACE=lo"}}}, want: "0"},
		"the job's choice": {setup: Setup{Sandbox: &sandbox.Policy{}}, given: []string{name + "=1"}, want: "1"},
	} {
		c.setup.resolveNetwork()
		env := commandEnv(&task{Task: &subprocess.Task{Env: c.given}, Setup: &c.setup})
		if got, _ := shellcmd.LookupEnv(env, name); got != c.want {
			t.Errorf("%s: %s is %q, want %q", kind, name, got, c.want)
		}
	}
}
