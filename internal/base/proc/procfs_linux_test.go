package proc

import (
	"os"
	"os/exec"
	"testing"
)

func TestSizesAreInBytes(t *testing.T) {
	const mib = 1 << 20 // any Go program needs more, and no test needs a million times as much
	machine, err := MachineMemory()
	if err != nil || machine.Available < mib || machine.Available > machine.Total {
		t.Errorf("the machine has %+v, %v", machine, err)
	}
	current, peak := RSS(os.Getpid())
	for name, size := range map[string]int64{"RSS": current, "peak": peak, "PSS": PSS(os.Getpid())} {
		if size < mib || size > machine.Total {
			t.Errorf("the %s is %d bytes", name, size)
		}
	}
}

// TestNameCannotForgeFields runs a program whose name looks like the fields that follow it.
func TestNameCannotForgeFields(t *testing.T) {
	child := exec.Command("sh", "-c", `printf 'a) Z 7 (' >/proc/$$/comm; echo; read line`)
	in, _ := child.StdinPipe() // Start reports a lack of descriptors
	out, _ := child.StdoutPipe()
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	defer child.Wait()
	defer in.Close()
	if _, err := out.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	if p, err := Read(child.Process.Pid); err != nil || p.Zombie || p.Parent != os.Getpid() {
		t.Errorf("got %+v, %v", p, err)
	}
}
