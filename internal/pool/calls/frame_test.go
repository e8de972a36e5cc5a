package calls

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestFrames(t *testing.T) {
	large := bytes.Repeat([]byte("0123456789"), 500_000)
	b := AppendFrame(AppendFrame(AppendFrame(nil, 'a'), 'b', []byte("x"), []byte("yz")), 'c', large)
	in := bufio.NewReader(bytes.NewReader(b))
	for _, want := range []struct {
		kind Kind
		body []byte
	}{{'a', nil}, {'b', []byte("xyz")}, {'c', large}} {
		kind, body, err := ReadFrame(in)
		if err != nil || kind != want.kind || !bytes.Equal(body, want.body) {
			t.Errorf("read %c with %d bytes, %v; want %c with %d", kind, len(body), err, want.kind, len(want.body))
		}
	}
	if _, _, err := ReadFrame(in); !errors.Is(err, io.EOF) {
		t.Errorf("at the end: %v", err)
	}
	for _, bad := range []string{"\xff\xff\xff\xffx", "\x00\x00\x00\x00x", "\x00\x00\x00\x09xab"} {
		if _, _, err := ReadFrame(bufio.NewReader(bytes.NewReader([]byte(bad)))); err == nil {
			t.Errorf("%q is read as a frame", bad)
		}
	}
}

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
	f.Add(AppendFrame(AppendFrame(nil, kindEngage, engage), kindCall, []byte("x")))
	f.Add(AppendFrame(AppendFrame(nil, kindEngage, engage), kindRecall))
	f.Add(AppendFrame(AppendFrame(nil, kindEngage, engage), kindReturnAck))
	f.Add(AppendFrame(nil, kindEngage, []byte("\xa1\x01")))
	f.Fuzz(func(t *testing.T, said []byte) {
		m := newMesh(1, echo)
		_ = Serve(t.Context(), duplex{bytes.NewReader(said), io.Discard}, "caller", m.hosts[0])
	})
}

type duplex struct {
	io.Reader
	io.Writer
}
