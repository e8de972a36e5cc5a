// Package needstest has the property tests of a package try the same cases each time, so that
// a test which fails was broken by a change. With needs.Long set they try others each time.
//
// Import it for that alone, in one test file of each package that uses rapid.
package needstest

import (
	"flag"
	"os"

	_ "pgregory.net/rapid" // defines the flag

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

func init() {
	if os.Getenv(needs.Long) == "" {
		_ = flag.Set("rapid.seed", "1") // it is defined
	}
}
