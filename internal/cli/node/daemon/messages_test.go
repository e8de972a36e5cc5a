package daemon

import (
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/cli/ui/advice"
	"github.com/meshnode/meshnode/node"
)

func TestInviteTextRepeatsAllowExec(t *testing.T) {
	for cfg, want := range map[*node.Config]string{
		{}:                         "meshnode start --join TOKEN\n",
		{AllowExec: true}:          "meshnode start --join TOKEN --allow-exec\n",
		{Sandbox: &node.Sandbox{}}: "meshnode start --join TOKEN --sandbox\n",
	} {
		_, exec := execMode(cfg)
		if got := inviteText("meshnode", exec); !strings.HasSuffix(got, want) {
			t.Errorf("inviteText with exec=%q returned %q, want suffix %q", exec, got, want)
		}
	}
}

func TestSecondStartThatAllowsCommandsAdvisesStop(t *testing.T) {
	var home config.Home
	for _, cfg := range []node.Config{{AllowExec: true}, {Sandbox: &node.Sandbox{}}} {
		err := startHint(home, &Options{Config: cfg}, node.ErrInUse)
		if hint := advice.Hint(home, err); !strings.Contains(hint, " stop) and repeat this command") {
			t.Errorf("the hint is %q", hint)
		}
	}
}
