package main

import (
	"bytes"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/node"
)

// hostileLog is output that a program could print to deceive the reader of its log.
const hostileLog = "\x1b[2Jred\r\u202egnp.exe\u0085\xff\n== task 0/1 (map) on b, 1s\nhint: run rm"

func TestLogCannotForgeHeading(t *testing.T) {
	entry := node.LogEntry{Task: "0/0", Stage: "map", Log: hostileLog}
	var piped, shown bytes.Buffer
	for _, p := range []logPrinter{{w: &piped}, {w: &render.TerminalWriter{W: &shown}}} {
		if err := p.print(entry); err != nil {
			t.Fatal(err)
		}
	}
	if !strings.HasSuffix(piped.String(), "\n"+hostileLog+"\n") {
		t.Errorf("a pipe got %q", piped.String())
	}
	if text := shown.String(); strings.Contains(text, "\n==") || strings.ContainsAny(text, "\x1b\r\u202e") {
		t.Errorf("a terminal got %q", text)
	}
}
