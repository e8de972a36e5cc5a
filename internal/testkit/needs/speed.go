package needs

import (
	"flag"
	"os"
	"runtime/debug"
	"strconv"
)

// Parallel lets n tests run at once, unless the -parallel flag is set. TestMain calls it in a package
// whose tests mostly wait, and so do not need a core each.
func Parallel(n int) {
	const name = "test.parallel"
	flag.Parse()
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == name })
	if !given {
		_ = flag.Set(name, strconv.Itoa(n)) // package testing defines it
	}
}

// Memory makes the garbage collector run a quarter as often. TestMain calls it in a package whose
// simulations allocate much and keep little. It does nothing if Long is set, because the slow tests
// keep gigabytes.
func Memory() {
	if os.Getenv(Long) == "" && os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
}
