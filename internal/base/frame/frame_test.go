package frame

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"pgregory.net/rapid"

	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
)

// TestFormat checks the bytes that released programs expect.
func TestFormat(t *testing.T) {
	const want = "\x00\x00\x00\x01a\x00\x00\x00\x03bxy"
	if got := Append(Append(nil, 'a'), 'b', []byte("x"), []byte("y")); string(got) != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestFrames(t *testing.T) {
	large := bytes.Repeat([]byte("0123456789"), 500_000)
	b := Append(Append(Append(nil, 'a'), 'b', []byte("x"), []byte("yz")), 'c', large)
	in := bufio.NewReader(bytes.NewReader(b))
	for _, want := range []struct {
		kind Kind
		body []byte
	}{{'a', nil}, {'b', []byte("xyz")}, {'c', large}} {
		kind, body, err := Read(in, nil, len(large))
		if err != nil || kind != want.kind || !bytes.Equal(body, want.body) {
			t.Errorf("read %c with %d bytes, %v; want %c with %d", kind, len(body), err, want.kind, len(want.body))
		}
	}
	if _, _, err := Read(in, nil, len(large)); !errors.Is(err, io.EOF) {
		t.Errorf("at the end: %v", err)
	}
	for _, bad := range []string{"\xff\xff\xff\xffx", "\x00\x00\x00\x00x", "\x00\x00\x00\x09xab", "\x00\x00"} {
		if _, _, err := Read(bufio.NewReader(strings.NewReader(bad)), nil, 100); err == nil || err == io.EOF {
			t.Errorf("%q is read as a frame", bad)
		}
	}
}

func TestWriterRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		sent := rapid.SliceOfN(rapid.SliceOfN(rapid.Byte(), 0, 300), 1, 8).Draw(t, "payloads")
		var wire bytes.Buffer
		w := NewWriter(&wire)
		for _, payload := range sent {
			write, queued, before := w.Send, rapid.Bool().Draw(t, "queued"), wire.Len()
			if queued {
				write = w.Queue
			}
			if err := write('o', payload); err != nil || queued != (wire.Len() == before) {
				t.Fatalf("queued is %v, and %d bytes were written: %v", queued, wire.Len()-before, err)
			}
		}
		if err := w.Flush(); err != nil {
			t.Fatal(err)
		}
		in, buf := bufio.NewReader(&wire), make([]byte, 100)
		for _, want := range sent {
			kind, got, err := Read(in, buf, 300)
			if err != nil || kind != 'o' || !bytes.Equal(got, want) {
				t.Fatalf("got %c %x %v, want %x", kind, got, err, want)
			}
		}
		if _, _, err := Read(in, buf, 300); err != io.EOF {
			t.Fatalf("after the last frame: %v", err)
		}
	})
}

func TestWriterKeepsItsError(t *testing.T) {
	r, pipe := io.Pipe()
	r.Close()
	w := NewWriter(pipe)
	for i, err := range []error{w.Queue('o', make([]byte, maxQueued)), w.Queue('o', nil), w.Send('o', nil), w.Flush()} {
		if !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("call %d returned %v", i, err)
		}
	}
}

// FuzzRead checks that no input causes a panic or a payload that was not sent.
func FuzzRead(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x02ox"))
	f.Add([]byte("\xff\xff\xff\xffox"))
	f.Fuzz(func(t *testing.T, wire []byte) {
		var again []byte
		for in := bufio.NewReader(bytes.NewReader(wire)); ; {
			kind, payload, err := Read(in, nil, 2<<20)
			if err != nil {
				return
			}
			if again = Append(again, kind, payload); !bytes.HasPrefix(wire, again) {
				t.Fatalf("read %q from %q", again, wire)
			}
		}
	})
}
