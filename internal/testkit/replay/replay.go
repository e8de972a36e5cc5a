// Package replay runs a simulation once for each of many seeds, and lets a developer repeat one of them. It adds
// the flags -seed, -seeds and -for to the test binary. Its functions are safe for concurrent use.
package replay

import (
	"flag"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// maxFailures is the number of failed seeds after which no more are started.
const maxFailures = 10

var (
	oneSeed = flag.Uint64("seed", 0, "run only this seed of the simulation")
	seeds   = flag.Uint64("seeds", 10, "how many seeds of the simulation to run")
	limit   = flag.Duration("for", 0, "start no further seed of a simulation after this time")
)

// Seeds returns the number of seeds that the developer has asked for. A costly simulation runs a share of them.
func Seeds() uint64 { return *seeds }

// Single reports whether only one seed runs. Its simulation should then say what happens.
func Single() bool { return *oneSeed != 0 }

// Each calls run for each seed from 1 to n, or only for that of -seed. It makes one call per processor at a time.
// With -for, it may stop early, and logs how far it came.
func Each(t *testing.T, n uint64, run func(seed uint64) error) {
	t.Helper()
	var next, failed atomic.Uint64
	try := func(seed uint64) {
		if err := run(seed); err != nil {
			failed.Add(1)
			t.Errorf("seed %d: %v\nrepeat it in this package with: go test -tags e2e -run %s$ -seed %d", seed, err, t.Name(), seed)
		}
	}
	if Single() {
		try(*oneSeed)
		return
	}

	began := time.Now()
	mayContinue := func() bool {
		isLate := *limit > 0 && time.Since(began) > *limit
		return !isLate && failed.Load() < maxFailures
	}
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for mayContinue() {
				seed := next.Add(1)
				if seed > n {
					return
				}
				try(seed)
			}
		})
	}
	workers.Wait()
	if *limit > 0 {
		t.Logf("ran %d of %d seeds", min(next.Load(), n), n)
	}
}
