package kill

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// safeNotice is part of the line with which an attached command reports its job's commit.
	safeNotice = "the job is now safe"
	// attachedBytes is the size of an attached job's input. A node reads so large a file in place,
	// and starts the job before it copies the file.
	attachedBytes = 8 << 20
)

// runAttached starts the job with meshnode run, and returns once that command says that the job is
// safe. The tasks block until then, so that the job cannot end first. The command is killed with ctx.
func (t *trial) runAttached(ctx context.Context, submitter *cluster.Member) (protocol.CID, error) {
	spec, gate, width := t.work.spec, filepath.Join(t.dir, "safe"), attachedBytes/t.tasks
	if err := padLines(spec.Inputs[0], width); err != nil {
		return "", err
	}
	command := fmt.Sprintf(`until [ -e '%s' ]; do sleep 0.1; done; tr -d ' ' | %s`, gate, spec.Map.Command)
	cmd := exec.CommandContext(ctx, t.bin, "--dir", submitter.Home, "run", "--map", "exec:"+command,
		"--in", spec.Inputs[0], "--split", strconv.Itoa(width), "--mode", string(spec.Mode))
	stderr, err := cmd.StderrPipe()
	if err != nil {
		return "", err
	}
	if err := cmd.Start(); err != nil {
		return "", err
	}
	defer func() { t.command.Go(func() { _ = cmd.Wait() }) }() // it fails when its node is killed
	var said []string
	for lines := bufio.NewScanner(stderr); lines.Scan(); said = append(said, lines.Text()) {
		if !strings.Contains(lines.Text(), safeNotice) {
			continue
		}
		jobs, err := submitter.Client.Jobs(ctx)
		if err != nil {
			return "", err
		}
		if len(jobs) != 1 {
			return "", fmt.Errorf("the submitter lists %d jobs instead of one", len(jobs))
		}
		return jobs[0].Job, os.WriteFile(gate, nil, 0o600)
	}
	return "", fmt.Errorf("meshnode run did not say %q, only %q", safeNotice, said)
}

// padLines pads each line of a file with spaces, to width bytes with its newline.
func padLines(path string, width int) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	var padded []byte
	for _, line := range bytes.Fields(text) {
		padded = fmt.Appendf(padded, "%-*s\n", width-1, line)
	}
	return os.WriteFile(path, padded, 0o600)
}
