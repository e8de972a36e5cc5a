package calls

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/protocol"
)

// TestExitMessage checks that a caller can decode any reason for a worker's exit.
func TestExitMessage(t *testing.T) {
	for _, text := range []string{"no such file: \xff\xfe", "x" + strings.Repeat("\u00e9", protocol.MaxText)} {
		d, err := protocol.DecodeDisengaged(protocol.Encode(exitMessage(&EndedError{Text: text, Status: 3})))
		if err != nil || d.Status != 3 || !strings.HasPrefix(d.Text, text[:1]) {
			t.Errorf("%.20q is read as %+v, %v", text, d, err)
		}
	}
}

// FuzzServe checks that no input from a caller crashes a node.
func FuzzServe(f *testing.F) {
	engage := protocol.Encode(protocol.Engage{Session: 1, Program: protocol.Program{Kind: protocol.Exec, Command: "x"}})
	f.Add(frame.Append(frame.Append(nil, kindEngage, engage), KindCall, []byte("x")))
	f.Add(frame.Append(frame.Append(nil, kindEngage, engage), kindRecall))
	f.Add(frame.Append(frame.Append(nil, kindEngage, engage), kindReturnAck))
	f.Add(frame.Append(nil, kindEngage, []byte("\xa1\x01")))
	f.Fuzz(func(t *testing.T, input []byte) {
		m := newMesh(1, echo)
		_ = Serve(t.Context(), duplex{bytes.NewReader(input), io.Discard}, "caller", m.hosts[0])
	})
}

type duplex struct {
	io.Reader
	io.Writer
}
