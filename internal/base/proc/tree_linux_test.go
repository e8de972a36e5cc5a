package proc

import (
	"os"
	"os/exec"
	"testing"
)

func TestBothScansFindAChild(t *testing.T) {
	child := exec.Command("sleep", "60")
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	defer child.Wait()
	defer child.Process.Kill()
	self := os.Getpid()
	for name, got := range map[string][]Process{"Descendants": Descendants(self), "Below": Below(All(), self)} {
		if len(got) != 1 || got[0].PID != child.Process.Pid || got[0].Parent != self {
			t.Errorf("%s: got %+v, want the process %d", name, got, child.Process.Pid)
		}
	}
}
