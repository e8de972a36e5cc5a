//go:build e2e

package race

import (
	"io"
	"os"
	"testing"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

func TestLinkLimitsTheSubmitter(t *testing.T) {
	needs.Tools(t, "tc")
	if err := cluster.CheckNamespaces(); err != nil {
		needs.NotRun(t, "%v", err)
	}
	t.Chdir("../../../..")
	const bytesPerSecond = 8e6 / 8
	o, err := parse([]string{"--link", "8mbit", "--cases", "sort", "--scale", "0.1", "--warmup", "0", "--repeats", "1", "--bin", os.Getenv("MESHNODE_BIN")}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	trials, err := measure(t.Context(), o, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	// A final job has copies of its result on other nodes, and the result is as large as the input.
	got := trials[0]
	size := float64(got.InputBytes)
	if got.Sent[meshName] < 0.9*size || got.Final[meshName] < 0.9*size/bytesPerSecond || got.Sent[oneNodeName] != 0 {
		t.Errorf("the result did not cross a slow link: %+v", got)
	}
	if left, err := cluster.Leftovers(); err != nil || len(left) > 0 {
		t.Errorf("namespaces are left behind: %v, %v", left, err)
	}
}
