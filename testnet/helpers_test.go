package testnet_test

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/testnet"
)

// slowCopy is copyFunc with a delay of one second.
func slowCopy(ctx context.Context, in io.Reader, out, log io.Writer) error {
	select {
	case <-time.After(time.Second):
	case <-ctx.Done():
		return ctx.Err()
	}
	return copyFunc(ctx, in, out, log)
}

// simulate calls testnet.Simulate, except under the race detector, which crashes in all but short
// simulations (golang/go#78156). The tests on real sockets cover the same code there.
func simulate(t *testing.T, cfg testnet.Config, f func(t *testing.T, net *testnet.Net)) {
	t.Helper()
	needs.NoRace(t, raceDetector, "the detector cannot handle long simulations")
	testnet.Simulate(t, cfg, f)
}
