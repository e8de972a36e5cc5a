package render

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

func TestExecModeDoesNotGuessAtSandbox(t *testing.T) {
	kinds := []protocol.ProgramKind{protocol.Exec}
	for want, p := range map[string]api.Peer{
		"full":    {Kinds: kinds, LastSeen: new(time.Now())},
		"yes":     {Kinds: kinds},
		"sandbox": {Kinds: kinds, Sandbox: true},
	} {
		if got := ExecMode(p); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
