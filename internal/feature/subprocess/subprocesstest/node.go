package subprocesstest

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"testing"

	"github.com/meshnode/meshnode/internal/feature/subprocess"
)

// The variables of a test binary that stands for a node.
const (
	dirVar     = "MESHNODE_TEST_POOL"
	programVar = "MESHNODE_TEST_PROGRAM"
)

// StartNode starts the test binary as a process with a pool in dir. It runs one program, which its call
// of ServeIfNode makes from arg, and prints that program's output. The caller must kill the process.
func StartNode(t *testing.T, dir, arg string) (node *exec.Cmd, out io.Reader) {
	t.Helper()
	node = exec.Command(os.Args[0])
	node.Env = append(os.Environ(), dirVar+"="+dir, programVar+"="+arg)
	out, err := node.StdoutPipe()
	if err == nil {
		err = node.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	return node, out
}

// ServeIfNode does not return if StartNode has started this process. TestMain must call it.
func ServeIfNode(program func(arg string) subprocess.Program) {
	dir := os.Getenv(dirVar)
	if dir == "" {
		return
	}
	p := subprocess.NewPool(subprocess.Config{Size: 1, Dir: dir})
	_, err := p.Run(context.Background(), subprocess.Run{Program: program(os.Getenv(programVar)), Out: os.Stdout})
	fmt.Println("ended:", err)
	os.Exit(1)
}
