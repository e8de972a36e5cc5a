package record

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"pgregory.net/rapid"

	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
)

func drawRecord(t *rapid.T) Record {
	bytesOf := rapid.SliceOfN(rapid.Byte(), 0, 20)
	return Record{Key: bytesOf.Draw(t, "key"), Order: bytesOf.Draw(t, "order"), Value: bytesOf.Draw(t, "value")}
}

func same(a, b Record) bool { return Compare(a, b) == 0 && bytes.Equal(a.Value, b.Value) }

// TestPairsCarryAnyBytes round-trips arbitrary records through one-byte reads.
func TestPairsCarryAnyBytes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		records := rapid.SliceOfN(rapid.Custom(drawRecord), 0, 50).Draw(t, "records")
		var stream bytes.Buffer
		w := NewWriter(Pairs, &stream)
		for _, r := range records {
			if err := w.Write(r); err != nil {
				t.Fatal(err)
			}
		}
		if err := w.Flush(); err != nil {
			t.Fatal(err)
		}
		in := NewReader(Pairs, iotest.OneByteReader(&stream))
		for i, want := range records {
			got, err := in.Next()
			if err != nil || !same(got, want) {
				t.Fatalf("record %d: %q, %v; want %q", i, got, err, want)
			}
		}
		if _, err := in.Next(); err != io.EOF {
			t.Fatalf("after the last record: %v", err)
		}
	})
}

func TestLines(t *testing.T) {
	in := NewReader(Lines, strings.NewReader("a\t1\nb\n\t\nlast\tx\ty"))
	for _, want := range []Record{{Key: []byte("a"), Value: []byte("1")}, {Key: []byte("b")}, {Value: []byte{}}, {Key: []byte("last"), Value: []byte("x\ty")}} {
		got, err := in.Next()
		if err != nil || !same(got, want) || (got.Value == nil) != (want.Value == nil) {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
		back := Lines.Append(nil, got)
		if again := Line(bytes.TrimSuffix(back, []byte("\n"))); !same(again, want) {
			t.Errorf("%q came back as %q", want, again)
		}
	}
	if _, err := in.Next(); err != io.EOF {
		t.Errorf("after the last record: %v", err)
	}
	w := NewWriter(Lines, io.Discard)
	for _, bad := range []Record{{Key: []byte("a\tb")}, {Key: []byte("a\n")}, {Value: []byte("\n")}} {
		if w.Write(bad) == nil {
			t.Errorf("%q was accepted as a line", bad)
		}
	}
}

func TestMalformed(t *testing.T) {
	for _, c := range []struct {
		text string
		want error
	}{
		{"\x01\x00\x05abc", ErrMalformed}, // truncated in the value
		{"\x01", ErrMalformed},            // truncated in the lengths
		{"\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff", ErrTooLong},
		{"\xff\xff\xff\x7f\x00\x00", ErrTooLong},
	} {
		if _, err := NewReader(Pairs, strings.NewReader(c.text)).Next(); !errors.Is(err, c.want) {
			t.Errorf("%q: %v, want %v", c.text, err, c.want)
		}
	}
	broken := errors.New("broken")
	if _, err := NewReader(Lines, io.MultiReader(strings.NewReader("half a li"), iotest.ErrReader(broken))).Next(); !errors.Is(err, broken) {
		t.Errorf("a stream that broke: %v", err)
	}
	if _, err := NewReader(Lines, io.LimitReader(endless{}, Max+10)).Next(); !errors.Is(err, ErrTooLong) {
		t.Errorf("an endless line: %v", err)
	}
}

type endless struct{}

func (endless) Read(p []byte) (int, error) { return len(p), nil }

// FuzzReader checks that a stream's frames make up the stream, and agree with their decoded records.
func FuzzReader(f *testing.F) {
	f.Add([]byte("a\tb\n\x01\x01\x01abc"))
	f.Add([]byte("\x01\x01\x01abc\x80\x00\x00\x00"))
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, format := range []Format{Lines, Pairs} {
			frames := NewReaderBuffer(format, iotest.OneByteReader(bytes.NewReader(data)), make([]byte, 4))
			records := NewReader(format, bytes.NewReader(data))
			for rest := append(bytes.Clone(data), '\n'); ; {
				framed, err := frames.Frame()
				r, nextErr := records.Next()
				if err != nextErr || !bytes.HasPrefix(rest, framed) || err == io.EOF && len(rest) > 1 {
					t.Fatalf("of %q, Frame gives %q, %v, and Next %v", rest, framed, err, nextErr)
				}
				if rest = rest[len(framed):]; err != nil {
					break
				}
				if key, order := format.Rank(framed); !bytes.Equal(key, r.Key) || !bytes.Equal(order, r.Order) {
					t.Fatalf("Rank gives %q and %q, Next %q", key, order, r)
				}
				if again := format.Decode(format.Append(nil, r)); !same(again, r) {
					t.Fatalf("%q came back as %q", r, again)
				}
			}
		}
	})
}
