// Package needs lets a test declare what it needs, such as a program, a privilege or time. The test is
// skipped with a visible reason if that is missing.
package needs

import (
	"bytes"
	"os"
	"os/exec"
	"testing"
)

// Everything is the environment variable that makes a test fail instead of skipping when the machine
// lacks something. Set it where everything is installed.
const Everything = "MESHNODE_TEST_EVERYTHING"

// Long is the environment variable that enables slow tests.
const Long = "MESHNODE_TEST_LONG"

// Time skips a test that is too slow to run after every change, unless Long is set.
func Time(t testing.TB, why string, args ...any) {
	t.Helper()
	if os.Getenv(Long) == "" {
		t.Skipf("NOT RUN, because it is slow: "+why+"; set "+Long+"=1, as .ci/long does", args...)
	}
}

// Systems skips a test that builds or emulates other systems, unless MESHNODE_TEST_SYSTEMS is set.
func Systems(t testing.TB) {
	t.Helper()
	if os.Getenv("MESHNODE_TEST_SYSTEMS") == "" {
		t.Skip("NOT RUN, because it is slow: it emulates other systems; run bash .ci/long systems")
	}
}

// NotShort skips a test if the -short flag is set.
func NotShort(t testing.TB, why string) {
	t.Helper()
	if testing.Short() {
		NotRun(t, "-short is set, and %s", why)
	}
}

// NoRace skips a test that cannot run under the race detector. The argument says whether that is on.
func NoRace(t testing.TB, race bool, why string) {
	t.Helper()
	if race {
		t.Skip("NOT RUN with -race: " + why)
	}
}

// Helper skips a test function that only serves as a child process of other tests.
func Helper(t testing.TB) {
	t.Helper()
	t.Skip("not a test: other tests run it as a child process")
}

// NotRun skips the test with a reason, or fails it if Everything is set.
func NotRun(t testing.TB, why string, args ...any) {
	t.Helper()
	if os.Getenv(Everything) != "" {
		t.Fatalf("NOT RUN, and "+Everything+" is set: "+why, args...)
	}
	t.Skipf("NOT RUN: "+why, args...)
}

// Tools calls NotRun unless all the programs are installed.
func Tools(t testing.TB, names ...string) {
	t.Helper()
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			NotRun(t, "it needs the program %s", name)
		}
	}
}

// GNUSort calls NotRun unless sort(1) is GNU's. Other implementations break ties differently.
func GNUSort(t testing.TB) {
	t.Helper()
	if out, err := exec.Command("sort", "--version").Output(); err != nil || !bytes.Contains(out, []byte("GNU")) {
		NotRun(t, "the reference is GNU sort (install coreutils)")
	}
}
