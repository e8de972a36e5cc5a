package daemon

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func TestStartWaitsForLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := node.Config{Dir: t.TempDir(), Listen: []string{"/ip4/127.0.0.1/tcp/0"}}
		ending, err := node.New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(lockWait/2, func() { _ = ending.Close() })
		n, err := openNode(cfg)
		if err == nil {
			err = n.Close()
		}
		if err != nil {
			t.Error(err)
		}
	})
}

// TestStartAdvice checks that an expired token leads to a hint about clocks, which a new token
// would not fix.
func TestStartAdvice(t *testing.T) {
	o := &Options{Config: node.Config{Join: "token"}}
	for _, c := range []struct {
		err  error
		want string
	}{
		{fmt.Errorf("joining: %w: begins only at noon", protocol.ErrExpired), "compare the clocks"},
		{errors.New("joining: no"), "ask a member of the mesh for a fresh token"},
	} {
		var given *cause.HintError
		if err := startHint(config.Home{}, o, c.err); !errors.As(err, &given) || !strings.Contains(given.Hint, c.want) {
			t.Errorf("%v: got hint %q, want %q in it", c.err, given.Hint, c.want)
		}
	}
}
