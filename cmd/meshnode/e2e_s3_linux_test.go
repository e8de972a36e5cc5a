//go:build e2e

package main_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/proc"
	"github.com/meshnode/meshnode/internal/cli/remote/remotetest"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

const (
	largeObject = 1 << 30
	memoryLimit = 200 << 20
	seaweedURL  = "http://127.0.0.1:8333"
)

// seaweed is a SeaweedFS server in a network namespace that has only loopback. Its clients run there too.
type seaweed struct {
	t          *testing.T
	space, dir string
	server     *exec.Cmd
}

// TestLargeObjectOutlastsRestarts sends an object from a real S3 server through a job and back, and kills the
// server during each transfer.
func TestLargeObjectOutlastsRestarts(t *testing.T) {
	needs.Time(t, "it moves 1 GiB through SeaweedFS")
	needs.Tools(t, "weed", "curl")
	m, network := newMachine(t), newLAN(t)
	network.add("s3")
	s := &seaweed{t: t, space: network.space("s3"), dir: t.TempDir()}
	writeText(t, filepath.Join(s.dir, "s3.json"), fmt.Sprintf(
		`{"identities": [{"name": "test", "credentials": [{"accessKey": %q, "secretKey": %q}], "actions": ["Admin", "Read", "Write", "List"]}]}`,
		remotetest.AccessKey, remotetest.SecretKey))
	s.start()
	defer s.kill()
	eventually(t, "the server stores an object", func() bool {
		_ = s.curl("/lab", "-X", "PUT").Run() // the bucket may exist by now
		return s.curl("/lab/probe", "-X", "PUT", "--data-binary", "x").Run() == nil
	})
	want := s.seed("/lab/in")

	p := m.startIn(s.space, "a", "--allow-exec", "--listen", "/ip4/127.0.0.1/tcp/0")
	s.interrupted(p, "submit", "--name", "copy", "--file", "s3://lab/in", "--return", "out", "--", "cp in out")
	p.must("job", "wait", "copy")
	s.interrupted(p, "job", "result", "copy", "--files", "s3://lab/result")
	_, peak := proc.RSS(p.cmd.Process.Pid)
	checkPeak(t, "the node", peak)

	got, read := sha256.New(), s.curl("/lab/result/out")
	read.Stdout = got
	if err := read.Run(); err != nil || !bytes.Equal(got.Sum(nil), want) {
		t.Errorf("the result differs from the input: %v", err)
	}
}

// command returns a command in the namespace, without the user's variables.
func (s *seaweed) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "ip", append([]string{"netns", "exec", s.space}, args...)...) // ip execs it
	cmd.Dir = s.dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + s.dir, "TMPDIR=" + s.dir}
	return cmd
}

func (s *seaweed) curl(path string, args ...string) *exec.Cmd {
	return s.command(s.t.Context(), append([]string{
		"curl", "--fail", "--silent", "--max-time", "180", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", remotetest.AccessKey + ":" + remotetest.SecretKey,
		"--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD", seaweedURL + path,
	}, args...)...)
}

func (s *seaweed) start() {
	s.server = s.command(s.t.Context(), "weed", "server", "-dir=.", "-ip=127.0.0.1", "-master.telemetry=false",
		"-master.volumeSizeLimitMB=1024", "-volume.max=30", "-s3", "-s3.config=s3.json")
	if err := s.server.Start(); err != nil {
		s.t.Fatal(err)
	}
}

func (s *seaweed) kill() {
	_ = s.server.Process.Kill()
	_ = s.server.Wait() // it reports the signal
}

// seed stores the large object, and returns its SHA-256.
func (s *seaweed) seed(path string) []byte {
	file, err := os.Create(filepath.Join(s.dir, "seed"))
	if err != nil {
		s.t.Fatal(err)
	}
	defer os.Remove(file.Name())
	defer file.Close()
	sum := sha256.New()
	if _, err = io.CopyN(io.MultiWriter(file, sum), rand.NewChaCha8([32]byte{}), largeObject); err == nil {
		err = s.curl(path, "--upload-file", file.Name()).Run()
	}
	if err != nil {
		s.t.Fatal(err)
	}
	return sum.Sum(nil)
}

// interrupted runs a command, and restarts the server once that has moved a part of the object.
func (s *seaweed) interrupted(p *process, args ...string) {
	t := s.t
	ctx, cancel := context.WithTimeout(t.Context(), 3*longest)
	defer cancel()
	cmd := s.command(ctx, append([]string{p.bin, "--dir", p.home}, args...)...)
	cmd.Env = append(cmd.Env, "AWS_ENDPOINT_URL="+seaweedURL, "AWS_ACCESS_KEY_ID="+remotetest.AccessKey, "AWS_SECRET_ACCESS_KEY="+remotetest.SecretKey)
	var said bytes.Buffer
	cmd.Stderr = &said
	moved := func() int64 {
		reads, _, err := proc.IO(s.server.Process.Pid)
		if err != nil {
			t.Fatal(err)
		}
		return reads
	}
	before := moved()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	peak := watchPeak(cmd.Process.Pid)
	eventually(t, "the transfer is under way", func() bool { return moved()-before > largeObject/2 })
	s.kill()
	s.start()
	err := cmd.Wait()
	t.Logf("%s said:\n%s", args[0], &said)
	if err != nil || !strings.Contains(said.String(), "retrying") {
		t.Fatalf("%s did not resume: %v", args[0], err)
	}
	checkPeak(t, args[0], <-peak)
}

// watchPeak sends a child's peak memory once it has exited. The child's rusage would include the peak of this
// process, whose memory it shared until exec.
func watchPeak(pid int) <-chan int64 {
	peak := make(chan int64, 1)
	go func() {
		var last int64
		for range time.Tick(20 * time.Millisecond) {
			_, soFar := proc.RSS(pid)
			if soFar == 0 {
				peak <- last
				return
			}
			last = soFar
		}
	}()
	return peak
}

func checkPeak(t *testing.T, who string, bytes int64) {
	t.Logf("%s used at most %d MiB", who, bytes>>20)
	if bytes == 0 || bytes > memoryLimit {
		t.Errorf("%s used %d bytes of memory", who, bytes)
	}
}
