package command

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

func smallBatch(text string) subprocess.Run {
	return subprocess.Run{Program: Batch{Inline: shellcmd.Append(nil, &shellcmd.Command{Command: text})}}
}

// TestTaskDirReuse checks that a command's directory is empty, private and newly named, whatever
// the previous command did to its own.
func TestTaskDirReuse(t *testing.T) {
	p := newTestPool(t, subprocess.Config{Size: 1})
	run := func(text string) string {
		t.Helper()
		r := runWith(t, p, smallBatch(text), "")
		wantKind(t, r, "")
		var out bytes.Buffer
		end, err := shellcmd.ReadReport(bufio.NewReader(strings.NewReader(r.Out)), shellcmd.Sink{Stdout: &out, Stderr: &out})
		if err != nil || end.Failed() {
			t.Fatalf("%s: %+v, %v: %s", text, end, err, &out)
		}
		return out.String()
	}
	seen := map[string]bool{}
	for _, text := range []string{
		"true", "touch a", "touch .a", "mkdir a", "chmod 755 .", "touch -t 200001010000 .", `rmdir "$PWD"`,
		`rmdir "$PWD"; ln -s / "$PWD"`, "(sleep 0.05; touch late) >/dev/null 2>&1 &",
	} {
		run(text)
		dir, rest, _ := strings.Cut(run("pwd -P; ls -A; ls -ld . | cut -c1-10; find . -mtime +1"), "\n")
		if seen[dir] || rest != "drwx------\n" {
			t.Errorf("after %q, the directory is %s with %q", text, dir, rest)
		}
		seen[dir] = true
	}
	wantOnlySpares(t, p, 1)
}

// TestSmallBatchStops checks the limits that are enforced only after a delay.
func TestSmallBatchStops(t *testing.T) {
	p := newTestPool(t, subprocess.Config{Size: 1})
	slow := smallBatch("sleep 1000")
	ctx, cancel := context.WithCancel(t.Context())
	slow.Started = func(string) { cancel() }
	if _, err := p.Run(ctx, slow); !errors.Is(err, context.Canceled) {
		t.Errorf("a canceled run returned %v", err)
	}
	slow.Limits.Timeout = time.Millisecond
	wantKind(t, runWith(t, p, slow, ""), protocol.FailTime)
	wantOnlySpares(t, p, 1)
}
