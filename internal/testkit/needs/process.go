package needs

import (
	"flag"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"
)

// aloneVar is the environment variable that names the only test of a process.
const aloneVar = "MESHNODE_TEST_ALONE"

// OwnProcess runs body, the rest of a test, in a new process of the test binary. A test that measures
// the heap needs that, because the remains of earlier tests may be freed during the measurement.
// What precedes the call runs in both processes. The test may be skipped there, but not in body.
func OwnProcess(t *testing.T, body func()) {
	t.Helper()
	if os.Getenv(aloneVar) == t.Name() {
		body()
		return
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(self, aloneFlags(t)...)
	cmd.Env = append(os.Environ(), aloneVar+"="+t.Name())
	out, err := cmd.CombinedOutput()
	t.Logf("in a process of its own:\n%s", out)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(out), "--- PASS: "+t.Name()+" (") {
		t.Fatal("the process did not run the test")
	}
}

// aloneFlags returns the flags with which a process runs only the given test.
func aloneFlags(t *testing.T) []string {
	levels := strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^")
	flags := []string{"-test.v", "-test.run=^" + levels + "$"}
	if deadline, ok := t.Deadline(); ok {
		// The new process times out first, so that it is not left behind and its stacks are shown.
		flags = append(flags, "-test.timeout="+(time.Until(deadline)*9/10).String())
	}
	if dir := flag.Lookup("test.gocoverdir").Value.String(); dir != "" {
		flags = append(flags, "-test.gocoverdir="+dir)
	}
	return flags
}
