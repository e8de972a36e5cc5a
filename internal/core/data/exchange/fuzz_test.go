package exchange

import (
	"bufio"
	"bytes"
	"context"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// frames encodes its arguments as frames, for fuzz seeds.
func frames(values ...any) []byte {
	var out bytes.Buffer
	for _, v := range values {
		_ = protocol.WriteFrame(&out, protocol.Encode(v))
	}
	return out.Bytes()
}

// FuzzRequest checks that every accepted request is within its bounds.
func FuzzRequest(f *testing.F) {
	c := protocol.NewCID(protocol.CodecRaw, []byte("x"))
	f.Add(frames(request{Kind: reqDAG, CIDs: []protocol.CID{c}}))
	f.Add(frames(request{Kind: reqBlocks, CIDs: []protocol.CID{c, c}}))
	f.Add(frames(request{Kind: reqRange, CIDs: []protocol.CID{c}, Offset: 5, Length: 1 << 40}))
	f.Fuzz(func(t *testing.T, b []byte) {
		req, err := readRequest(bufio.NewReader(bytes.NewReader(b)))
		if err != nil {
			return
		}
		if len(req.CIDs) == 0 || len(req.CIDs) > maxWanted || req.Offset < 0 || req.Length < 0 || req.Offset+req.Length < 0 {
			t.Fatalf("%+v is served", req)
		}
		for _, c := range req.CIDs {
			if !c.Defined() || c.Codec() == 0 {
				t.Fatalf("%q is looked for", string(c))
			}
		}
	})
}

// FuzzDownload requests two blocks from a source that sends arbitrary bytes. Only blocks that match
// their CIDs may be stored.
func FuzzDownload(f *testing.F) {
	s, err := storage.OpenConfig(storage.Config{Dir: f.TempDir(), Volatile: true})
	ok(f, err)
	f.Cleanup(func() { ok(f, s.Close()) })
	x := New(Config{Store: s})
	leaf := []byte("leaf")
	raw := protocol.NewCID(protocol.CodecRaw, leaf)
	doc := protocol.Encode([]protocol.CID{raw})
	root := protocol.NewCID(protocol.CodecDagCBOR, doc)
	honest := frames(header{Kind: respBlock, CID: root, Size: int64(len(doc))})
	honest = append(append(honest, doc...), frames(header{Kind: respBlock, CID: raw, Size: int64(len(leaf))})...)
	honest = append(append(honest, leaf...), frames(header{Kind: respEnd})...)
	f.Add(honest)
	f.Add(frames(header{Kind: respMissing, CID: root}, header{Kind: respEnd}))
	f.Add(frames(header{Kind: respFailed, Text: "the disk is full"}))
	f.Add(frames(header{Kind: respRange, Size: 4}))
	f.Add(append(frames(header{Kind: respRange, Size: 4}), leaf...))
	f.Fuzz(func(t *testing.T, b []byte) {
		storing, ctx := errgroup.WithContext(context.Background())
		d := download{x: x, sink: s.Put, deep: true, wanted: map[protocol.CID]bool{}, storing: storing, awaited: map[protocol.CID]bool{}}
		d.want([]protocol.CID{root})
		err := d.receive(ctx, bufio.NewReader(bytes.NewReader(b)))
		if stored := storing.Wait(); err == nil && stored == nil && d.got > len(b) {
			t.Fatalf("%d blocks in %d bytes", d.got, len(b))
		}
		if blocks, _ := s.Stats(); blocks > 2 {
			t.Fatalf("%d blocks are kept, of two", blocks)
		}
		var got bytes.Buffer
		req := request{Kind: reqRange, CIDs: []protocol.CID{raw}, Length: int64(len(leaf))}
		if err := receiveRange(bufio.NewReader(bytes.NewReader(b)), req, &got); err == nil && got.Len() != len(leaf) {
			t.Fatalf("received %d of %d bytes", got.Len(), len(leaf))
		}
	})
}
