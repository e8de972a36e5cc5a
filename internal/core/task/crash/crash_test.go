package crash

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

const (
	dirVariable   = "CRASH_TEST_DIR"
	stepsVariable = "CRASH_TEST_STEPS"
)

// runOn returns the run of a node, whose ID is an identity multihash.
func runOn(node string) Run {
	return Run{Node: peer.ID("\x00\x01" + node), Job: protocol.NewCID(protocol.CodecDagCBOR, []byte(node))}
}

// TestChild is the process of TestEvidence, with the nodes a and b.
func TestChild(t *testing.T) {
	dir := os.Getenv(dirVariable)
	if dir == "" {
		return
	}
	a, errA := Open(filepath.Join(dir, "a"))
	b, errB := Open(filepath.Join(dir, "b"))
	if errA != nil || errB != nil {
		t.Fatal(errA, errB)
	}

	steps := map[string]func(){
		"run-a":    func() { a.Begin(runOn("a")) },
		"run-b":    func() { b.Begin(runOn("b")) },
		"finish-a": func() { a.Begin(runOn("a"))() },
		"call":     func() { b.Begin(Run{}) },
		"close-a":  func() { _ = a.Close() },
		"panic":    func() { go panic("a bug") },
		"kill":     func() { _ = syscall.Kill(os.Getpid(), syscall.SIGKILL) },
		"quit":     func() { _ = syscall.Kill(os.Getpid(), syscall.SIGQUIT) },
		"exit":     func() { os.Exit(1) },
	}
	for step := range strings.FieldsSeq(os.Getenv(stepsVariable)) {
		steps[step]()
	}
	<-time.After(time.Minute)
}

func TestEvidence(t *testing.T) {
	for steps, want := range map[string]protocol.Crash{
		"run-b panic":          protocol.CrashAlone,
		"finish-a run-b panic": protocol.CrashAlone,
		"close-a run-b panic":  protocol.CrashAlone,
		"run-a run-b panic":    protocol.CrashShared,
		"call run-b panic":     protocol.CrashShared,
		"run-b kill":           0,
		"run-b quit":           0,
		"run-b exit":           0,
	} {
		dir := t.TempDir()
		child := exec.Command(os.Args[0], "-test.run=^TestChild$")
		child.Env = append(os.Environ(), dirVariable+"="+dir, stepsVariable+"="+steps)
		output, _ := child.CombinedOutput()
		if _, err := Collect(filepath.Join(dir, "a"), runOn("a").Node); err != nil { // that must not spoil the evidence of b
			t.Fatal(err)
		}

		own, run := filepath.Join(dir, "b"), runOn("b")
		e, err := Collect(own, run.Node)
		if err != nil || (e == nil) != (want == 0) {
			t.Fatalf("%s: got %+v, %v after\n%s", steps, e, err, output)
		}
		if e == nil {
			continue
		}
		report, _ := os.ReadFile(filepath.Join(own, ReportFile))
		if e.Crash != want || !slices.Equal(e.Runs, []Run{run}) || !strings.Contains(string(report), "a bug") {
			t.Errorf("%s: got %+v with the report %q", steps, e, report)
		}
		if again, _ := Collect(own, run.Node); again != nil {
			t.Errorf("%s: the crash counts twice", steps)
		}
	}
}

func FuzzDecodeRows(f *testing.F) {
	row := protocol.Encode(runOn("a"))
	f.Add(append([]byte{byte(len(row))}, row...))
	f.Add([]byte{200, 1})
	f.Fuzz(func(_ *testing.T, table []byte) { decodeRows(table) })
}
