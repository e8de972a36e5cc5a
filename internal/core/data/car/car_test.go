package car

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/ipfs/boxo/ipld/merkledag"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/protocol"
)

// frame prefixes its parts with their total length.
func frame(parts ...string) string {
	all := strings.Join(parts, "")
	return string(binary.AppendUvarint(nil, uint64(len(all)))) + all
}

const (
	pragma = "\x0a\xa1\x67version\x02"
	noCID  = "\xd8\x2a\x58\x25\x00"
)

// header returns a CARv1 header.
func header(roots ...protocol.CID) string {
	list := string([]byte{0x80 | byte(len(roots))})
	for _, c := range roots {
		list += noCID + string(c)
	}
	return frame("\xa2\x65roots" + list + "\x67version\x01")
}

// version2 wraps a CARv1 file in a CARv2 file, with padding before it and an index after it.
func version2(inner, padding, index string) string {
	var b [car2Header]byte
	binary.LittleEndian.PutUint64(b[16:], uint64(car2Pragma+car2Header+len(padding)))
	binary.LittleEndian.PutUint64(b[24:], uint64(len(inner)))
	return pragma + string(b[:]) + padding + inner + index
}

func TestCARRoundTrip(t *testing.T) {
	m := newMemory()
	// A sharded directory with files of zero, one and several blocks, some linked many times.
	entries := []dag.Link{{Name: "empty", CID: m.add(t, nil)}, {Name: "large", CID: m.add(t, dagtest.Noise(4, 2*unixfs.ChunkSize+17))}}
	for i := range 3000 {
		entries = append(entries, dag.Link{Name: fmt.Sprintf("%050d", i), CID: m.add(t, []byte{byte(i % 7)})})
	}
	dir, err := unixfs.PutDirectory(t.Context(), m, entries)
	ok(t, err)
	root := dir.CID
	var first, second bytes.Buffer
	ok(t, WriteCAR(t.Context(), &first, m, root))
	ok(t, WriteCAR(t.Context(), &second, m, root))
	equal(t, "the bytes are the same each time", bytes.Equal(first.Bytes(), second.Bytes()), true)
	for name, file := range map[string]string{
		"version 1": first.String(),
		"version 2": version2(first.String(), strings.Repeat("\x00", 100), "index"),
	} {
		out, last := newMemory(), int64(0)
		roots, err := ReadCAR(t.Context(), out, iotest.HalfReader(strings.NewReader(file)), func(n int64) { last = n })
		ok(t, err)
		equal(t, name+": roots", fmt.Sprint(roots), fmt.Sprint([]protocol.CID{root}))
		equal(t, name+": blocks", len(out.Blocks), len(m.Blocks))
		ok(t, dag.Walk(t.Context(), out, root, func(protocol.CID, []byte) error { return nil }))
		if int(last) < first.Len() {
			t.Errorf("%s: %d bytes were reported of %d", name, last, first.Len())
		}
	}
}

// TestCARBytes compares a file byte for byte with the specification.
func TestCARBytes(t *testing.T) {
	m := newMemory()
	c := m.add(t, []byte("hello"))
	var out bytes.Buffer
	ok(t, WriteCAR(t.Context(), &out, m, c))
	equal(t, "file", hex.EncodeToString(out.Bytes()), ""+
		"3a"+"a265726f6f747381"+"d82a582500"+hex.EncodeToString([]byte(c))+"6776657273696f6e01"+
		"29"+"015512202cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824"+"68656c6c6f")
	equal(t, "as the tests write it", out.String(), header(c)+frame(string(c), "hello"))
}

// TestCAROrder checks that a block with two parents appears at its first depth-first position.
func TestCAROrder(t *testing.T) {
	m := newMemory()
	leaf := func(text string) protocol.CID { return m.add(t, []byte(text)) }
	node := func(links ...protocol.CID) protocol.CID {
		n := &unixfs.Node{Kind: unixfs.KindDirectory}
		for i, c := range links {
			n.Links = append(n.Links, dag.Link{Name: fmt.Sprint(i), CID: c})
		}
		return m.node(t, n)
	}
	f, d := leaf("f"), leaf("d")
	b := node(f, f)
	top := node(b, d, f)
	above := node(top)
	for want, blocks := range map[string][]protocol.CID{"alone": {top, b, f, d}, "with what is above": {above, top, b, f, d}} {
		var out bytes.Buffer
		var way []protocol.CID
		if len(blocks) > 4 {
			way = []protocol.CID{above, top, above}
		}
		ok(t, WriteCAR(t.Context(), &out, m, top, way...))
		var got recording
		roots, err := ReadCAR(t.Context(), &got, &out, nil)
		ok(t, err)
		equal(t, want+": root", roots[0], top)
		equal(t, want+": order", slices.Equal(got, blocks), true)
	}
}

// recording records the CIDs passed to Put.
type recording []protocol.CID

func (r *recording) Put(_ context.Context, c protocol.CID, _ []byte) error {
	*r = append(*r, c)
	return nil
}

func TestCARWithMissingBlocks(t *testing.T) {
	m := newMemory()
	absent := protocol.NewCID(protocol.CodecRaw, []byte("absent"))
	root := m.node(t, &unixfs.Node{Kind: unixfs.KindDirectory, Links: []dag.Link{{Name: "a", CID: absent}}})
	for _, c := range []protocol.CID{root, absent, ""} {
		var out bytes.Buffer
		err := WriteCAR(t.Context(), &out, m, c)
		if err == nil || c.Defined() && !errors.Is(err, dagtest.ErrNotFound) {
			t.Errorf("got %v", err)
		}
		equal(t, "bytes written", out.Len(), 0)
	}
	deep := m.add(t, nil)
	for range dag.MaxNesting + 2 {
		deep = m.node(t, &unixfs.Node{Kind: unixfs.KindDirectory, Links: []dag.Link{{Name: "a", CID: deep}}})
	}
	if err := WriteCAR(t.Context(), io.Discard, m, deep); !errors.Is(err, dag.ErrMalformed) {
		t.Errorf("got %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := WriteCAR(ctx, io.Discard, m, root); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestCARWithoutItsBlocksIsRead(t *testing.T) {
	a, b := protocol.NewCID(protocol.CodecRaw, []byte("a")), protocol.NewCID(protocol.CodecDagCBOR, []byte("b"))
	roots, err := ReadCAR(t.Context(), newMemory(), strings.NewReader(header(a, b)), nil)
	ok(t, err)
	equal(t, "roots", slices.Equal(roots, []protocol.CID{a, b}), true)
	// The order of the fields is free.
	swapped := frame("\xa2\x67version\x01\x65roots\x81" + noCID + string(a))
	_, err = ReadCAR(t.Context(), newMemory(), strings.NewReader(swapped), nil)
	ok(t, err)
}

func TestBadCARs(t *testing.T) {
	c := protocol.NewCID(protocol.CodecRaw, []byte("x"))
	good := header(c) + frame(string(c), "x")
	at := fmt.Sprintf("at byte %d: ", len(header(c)))
	sha512 := "\x01\x55\x13\x40" + strings.Repeat("h", 64)
	identity := "\x01\x55\x00\x01x"
	for name, bad := range map[string]struct{ file, text string }{
		"nothing":              {"", "at byte 0: not a CAR file that meshnode can read: the file is truncated"},
		"text":                 {"hello world, this is text", "at byte 0: "},
		"a long header":        {string(binary.AppendUvarint(nil, maxHeader+1)), "not between 1 and 65536"},
		"no length":            {strings.Repeat("\xff", 11), "invalid length prefix"},
		"a cut header":         {good[:20], "truncated"},
		"a list for a header":  {frame("\x80"), "cannot unmarshal array"},
		"a huge map":           {frame("\xbb\xff\xff\xff\xff\xff\xff\xff\xff"), "is too large"},
		"a field twice":        {frame("\xa2\x67version\x01\x67version\x01"), "duplicate map key"},
		"another field":        {frame("\xa1\x65other\x01"), "unknown field"},
		"behind the header":    {frame("\xa1\x67version\x01\x00"), "1 bytes of extraneous data"},
		"text for a version":   {frame("\xa1\x67version\x61x"), "cannot unmarshal UTF-8 text"},
		"no roots":             {header(), "has no roots"},
		"only a version":       {frame("\xa1\x67version\x01"), "has no roots"},
		"version 3":            {frame("\xa2\x65roots\x81" + noCID + string(c) + "\x67version\x03"), "version 3"},
		"version 2 in 2":       {version2(pragma, "", ""), "version 2"},
		"roots that are text":  {frame("\xa2\x65roots\x81\x61x\x67version\x01"), "cannot unmarshal UTF-8 text"},
		"no block":             {header(c) + "\x00", at + "not a CAR file that meshnode can read: length 0"},
		"a huge block":         {header(c) + string(binary.AppendUvarint(nil, 1<<62)), at},
		"too large a block":    {header(c) + frame(string(c), strings.Repeat("x", protocol.MaxBlock+1)), at},
		"a cut length":         {header(c) + "\x80", "truncated"},
		"only a length":        {good[:len(header(c))+1], "truncated"},
		"a cut between blocks": {strings.TrimSuffix(version2(good, "", ""), frame(string(c), "x")), "truncated"},
		"a cut block":          {good[:len(good)-1], "truncated"},
		"a cut CID":            {header(c) + frame(string(c)[:20]), at + "not a CAR file that meshnode can read: invalid CID"},
		"no CID":               {header(c) + frame("hello"), "invalid CID"},
		"another hash":         {header(c) + frame(sha512, "x"), "CIDv1, sha2-256"},
		"an identity":          {header(c) + frame(identity, "x"), "CIDv1, sha2-256"},
		"other bytes":          {header(c) + frame(string(c), "y"), dagtest.ErrMismatch.Error()},
		"a cut version 2":      {pragma + "\x00", "truncated"},
		"blocks in the header": {pragma + strings.Repeat("\x00", 16) + "\x01" + strings.Repeat("\x00", 7) +
			"\x01" + strings.Repeat("\x00", 15), "invalid data offset 1"},
		"blocks beyond the end": {version2(good, "", "")[:60], "truncated"},
		"blocks too few":        {version2(good+"\x80", "", ""), "truncated"},
		"a block over the end":  {version2(good+"\x05", "", "index"), "exceeds the 0 bytes that remain"},
		"far away":              {pragma + strings.Repeat("\x00", 16) + strings.Repeat("\xff", 16) + strings.Repeat("\x00", 8), "invalid data offset"},
	} {
		_, err := ReadCAR(t.Context(), newMemory(), strings.NewReader(bad.file), nil)
		if err == nil || !strings.Contains(err.Error(), bad.text) || !strings.Contains(err.Error(), "at byte ") {
			t.Errorf("%s: got %v", name, err)
		}
		if err != nil && !errors.Is(err, ErrCAR) && !errors.Is(err, dagtest.ErrMismatch) {
			t.Errorf("%s: unexpected error type: %v", name, err)
		}
	}
}

// TestCIDv0IsRefusedWithAdvice checks that the error gives Kubo commands for the file's root.
func TestCIDv0IsRefusedWithAdvice(t *testing.T) {
	old := merkledag.NodeWithData([]byte("old"))
	v0, v1 := string(old.Cid().Bytes()), protocol.NewCID(protocol.CodecDagPB, nil)
	block := frame(v0, string(old.RawData()))
	file := frame("\xa2\x65roots\x81\xd8\x2a\x58\x23\x00"+v0+"\x67version\x01") + block
	for name, c := range map[string]struct{ file, root string }{
		"CIDv0 root":             {file, old.Cid().String()},
		"CIDv0 root in CARv2":    {version2(file, "", ""), old.Cid().String()},
		"CIDv0 block under a v1": {header(v1) + block, v1.String()},
	} {
		m := newMemory()
		_, err := ReadCAR(t.Context(), m, strings.NewReader(c.file), nil)
		if !errors.Is(err, ErrCAR) {
			t.Fatalf("%s: got %v, want ErrCAR", name, err)
		}
		for _, want := range []string{"uses CIDv0", "ipfs get -o content " + c.root, "--hidden --cid-version=1 content"} {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %q does not contain %q", name, err, want)
			}
		}
		equal(t, name+": blocks stored", len(m.Blocks), 0)
	}
}

func TestCARReaderReportsOtherErrors(t *testing.T) {
	c := protocol.NewCID(protocol.CodecRaw, []byte("x"))
	file := header(c) + frame(string(c), "x")
	broken := errors.New("the line is broken")
	for cut := range len(file) {
		in := io.MultiReader(strings.NewReader(file[:cut]), iotest.ErrReader(broken))
		if _, err := ReadCAR(t.Context(), newMemory(), in, nil); !errors.Is(err, broken) || errors.Is(err, ErrCAR) {
			t.Errorf("after %d bytes: %v", cut, err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := ReadCAR(ctx, newMemory(), strings.NewReader(file), nil); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

// FuzzReadCAR checks that any accepted file can be written and read again.
func FuzzReadCAR(f *testing.F) {
	c := protocol.NewCID(protocol.CodecRaw, []byte("x"))
	good := header(c) + frame(string(c), "x")
	for _, seed := range []string{good, version2(good, "pad", "index"), header(c, c), good[:len(good)-1], pragma, good + "\x00"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		m := newMemory()
		roots, err := ReadCAR(t.Context(), m, bytes.NewReader(file), nil)
		if err != nil {
			if !errors.Is(err, ErrCAR) && !errors.Is(err, dagtest.ErrMismatch) {
				t.Fatalf("unexpected error type: %v", err)
			}
			return
		}
		if len(roots) == 0 || len(roots) > maxRoots {
			t.Fatalf("%d roots", len(roots))
		}
		for c, data := range m.Blocks {
			if !c.Verify(data) {
				t.Fatalf("block %s does not match its CID", c)
			}
		}
		var out bytes.Buffer
		if err := WriteCAR(t.Context(), &out, m, roots[0]); err != nil {
			return // the DAG is incomplete
		}
		if _, err := ReadCAR(t.Context(), newMemory(), &out, nil); err != nil {
			t.Fatal(err)
		}
	})
}
