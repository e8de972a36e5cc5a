// Package needs has tests say aloud what they need: programs and rights that the
// machine may lack, or time.
//
// Enter it through [Time], [NotRun], [Tools] and [GNUSort]. It keeps no state.
package needs

import (
	"bytes"
	"os"
	"os/exec"
	"testing"
)

// Everything names the environment variable that turns what cannot run into a
// failure: set it where all that the tests need is installed.
const Everything = "MESHNODE_TEST_EVERYTHING"

// Long names the environment variable that has tests run that take long.
const Long = "MESHNODE_TEST_LONG"

// Time skips a test that takes more time than it is worth after each change, unless
// Long is set.
func Time(t testing.TB, why string, args ...any) {
	t.Helper()
	if os.Getenv(Long) == "" {
		t.Skipf("NOT RUN, for it takes long: "+why+"; set "+Long+"=1, as .ci/long does", args...)
	}
}

// NotRun skips the test, and says why.
func NotRun(t testing.TB, why string, args ...any) {
	t.Helper()
	if os.Getenv(Everything) != "" {
		t.Fatalf("NOT RUN, and "+Everything+" is set: "+why, args...)
	}
	t.Skipf("NOT RUN: "+why, args...)
}

// Tools skips the test where one of these programs is not installed.
func Tools(t testing.TB, names ...string) {
	t.Helper()
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			NotRun(t, "it needs the program %s", name)
		}
	}
}

// GNUSort skips the test where sort(1) is not GNU's: others have other last
// resorts.
func GNUSort(t testing.TB) {
	t.Helper()
	if out, err := exec.Command("sort", "--version").Output(); err != nil || !bytes.Contains(out, []byte("GNU")) {
		NotRun(t, "the reference is GNU sort (install coreutils)")
	}
}
