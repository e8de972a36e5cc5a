package proc

import (
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"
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

// TestFreezeOfAShellThatKeepsForking catches the shell at many points, such as within vfork.
func TestFreezeOfAShellThatKeepsForking(t *testing.T) {
	shell := exec.Command("sh", "-c", "(while :; do sleep 0; done) & wait")
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := shell.Start(); err != nil {
		t.Fatal(err)
	}
	defer shell.Wait()
	root := shell.Process.Pid
	defer syscall.Kill(-root, syscall.SIGKILL)

	for range 30 {
		frozen, err := Freeze(root, time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range Descendants(root) {
			if !p.Stopped && !p.Zombie {
				t.Errorf("%+v is running", p)
			}
		}
		if frozen.Thaw(); frozen.IsIntact() {
			t.Fatal("the processes are still stopped")
		}
	}
}
