//go:build e2e

package main_test

import (
	"crypto/rand"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/protocol"
)

// twoImages makes the layout oci. Its image base has /bin/echo and the file big, and more adds the file small.
const twoImages = `
umoci init --layout oci
umoci new --image oci:base
tar -chf programs.tar /bin/sh /bin/echo $(ldd /bin/sh /bin/echo | grep -o '/[^ :]*\.so[^ ]*' | sort -u)
tar -cf big.tar big
tar -cf small.tar small
umoci raw add-layer --image oci:base programs.tar
umoci raw add-layer --image oci:base big.tar
umoci raw add-layer --image oci:base --tag more small.tar
`

// TestImageSpreadsFromWorkerToWorker counts the bytes of blocks that seven nodes send.
func TestImageSpreadsFromWorkerToWorker(t *testing.T) {
	const workers, big, small = 6, 48 << 20, 8 << 20
	needsSandbox(t)
	needs.Time(t, "it starts seven nodes")
	needs.Tools(t, "umoci", "tar", "ldd")
	m, dir := newMachine(t), t.TempDir()
	for name, size := range map[string]int{"big": big, "small": small} {
		content := make([]byte, size)
		_, _ = rand.Read(content) // never fails
		write(t, filepath.Join(dir, name), string(content))
	}
	build := exec.Command("sh", "-ec", twoImages)
	build.Dir = dir
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building the images: %v\n%s", err, out)
	}
	submitter := m.start("submitter")
	submitter.env = []string{"XDG_CACHE_HOME=" + t.TempDir()}
	nodes := []*process{submitter}
	for i := range workers {
		nodes = append(nodes, m.start(fmt.Sprint("w", i), "--sandbox", "--label", "worker", "--join", submitter.invite()))
	}
	m.meets(nodes...)
	onAll := []string{"each", "--nonall", "--require", "label=worker"}
	eventually(t, "all workers run commands", func() bool {
		out, _, _ := submitter.run(slices.Concat(onAll, []string{"echo ran"})...)
		return strings.Count(out, "ran\n") == workers
	})

	// measure runs an image on all workers, and returns what the submitter and the whole mesh have sent for it.
	measure := func(tag string) (bySubmitter, byAll int64) {
		before := blockBytesSent(nodes)
		out := submitter.must(slices.Concat(onAll, []string{"--image", "oci:" + filepath.Join(dir, "oci") + ":" + tag, "echo ran"})...)
		if strings.Count(out, "ran\n") != workers {
			t.Fatalf("the image %s printed %q", tag, out)
		}
		after := blockBytesSent(nodes)
		for i := range nodes {
			byAll += after[i] - before[i]
		}
		t.Logf("%s: the submitter sent %d KiB, and all nodes %d KiB", tag, (after[0]-before[0])>>10, byAll>>10)
		return after[0] - before[0], byAll
	}
	if bySubmitter, byAll := measure("base"); bySubmitter > 2*big || byAll < workers*big {
		t.Error("the submitter must send at most twice the image, and each worker must get it")
	}
	if bySubmitter, byAll := measure("more"); bySubmitter > 2*small || byAll > (workers+1)*small {
		t.Error("the second image must move only its new layer")
	}
	if _, byAll := measure("base"); byAll > 1<<20 {
		t.Error("a cached image must not move")
	}

	if out := submitter.must("fs", "df"); strings.Count(out, "of images and Python packages") != workers {
		t.Errorf("df does not name each worker's cache:\n%s", out)
	}
	worker := nodes[1]
	if out := worker.must("env", "ls"); strings.Count(out, "\nimage ") != 2 || strings.Contains(out, "image-layer") {
		t.Errorf("env ls does not list two images:\n%s", out)
	}
	worker.must("env", "rm", "image")
	if out := worker.must("env", "ls", "--json"); strings.TrimSpace(out) != "[]" {
		t.Errorf("env rm has left %s", out)
	}
	if _, byAll := measure("more"); byAll > 1<<20 {
		t.Error("a worker must unpack a removed image from its own store")
	}
}

func blockBytesSent(nodes []*process) (sent []int64) {
	for _, p := range nodes {
		var status struct{ Traffic map[string]api.Traffic }
		p.json(&status, "status")
		sent = append(sent, status.Traffic[protocol.BlockProtocol].SentBytes)
	}
	return sent
}
