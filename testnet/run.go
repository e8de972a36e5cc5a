package testnet

import (
	"testing"
	"testing/synctest"
)

// Run starts a testnet on real sockets, calls f, and closes the testnet. Any error fails the test.
func Run(t *testing.T, cfg Config, f func(t *testing.T, net *Net)) {
	t.Helper()
	net, err := Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { // also runs if f calls t.Fatal
		if err := net.Close(); err != nil {
			t.Error(err)
		}
	}()
	f(t, net)
}

// Simulate is like Run, but uses an in-memory network and virtual time.
//
// Time advances only when all goroutines of the test and its nodes are blocked on each other, on
// timers or on the network. So f must not wait for anything outside the test, and every goroutine
// that it starts must exit with it. It must use the t that it is passed, which belongs to the
// synctest bubble, and not the outer t or its Context.
//
// Go's race detector crashes the process in all but short simulations (golang/go#78156). Use Run
// under the race detector.
func Simulate(t *testing.T, cfg Config, f func(t *testing.T, net *Net)) {
	t.Helper()
	cfg.Simulated = true
	synctest.Test(t, func(t *testing.T) { Run(t, cfg, f) })
}
