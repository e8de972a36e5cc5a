package gateway

import (
	"fmt"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/car"
	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/protocol"
)

// fetchEntity returns the blocks of the CAR file for target with dag-scope=entity.
func fetchEntity(t *testing.T, s Source, target string) *recordingSource {
	t.Helper()
	r := request(t, New(s, nil), "GET", "/ipfs/"+target+"?format=car&dag-scope=entity")
	if r.StatusCode != 200 {
		t.Fatalf("%s: status %d: %s", target, r.StatusCode, body(t, r))
	}
	got := &recordingSource{memSource: newMemSource()}
	_, err := car.ReadCAR(t.Context(), got, r.Body, nil)
	ok(t, err)
	return got
}

func TestEntityScope(t *testing.T) {
	s, _, root := site(t)
	deep, er, file := s.cid(t, root, "deep"), s.cid(t, root, "deep/er"), s.cid(t, root, "deep/er/file")
	big := s.cid(t, root, "large.bin")
	leaves, err := dag.Links(big, s.blocks[big])
	ok(t, err)
	empty := s.directory(t, files{})
	link, err := s.Add(t.Context(), protocol.CodecDagPB, []byte("\x0a\x05\x08\x04\x12\x01x"))
	ok(t, err)
	doc, _, err := dag.PutDoc(t.Context(), dag.AdderFor(s), protocol.Shuffle{File: file})
	ok(t, err)

	for _, c := range []struct {
		name, target string
		want         []protocol.CID
	}{
		{"root folder", root.String(), []protocol.CID{root}},
		{"folder of a folder", root.String() + "/deep", []protocol.CID{root, deep}},
		{"folder of a file", root.String() + "/deep/er/", []protocol.CID{root, deep, er}},
		{"empty folder", empty.String(), []protocol.CID{empty}},
		{"small file", root.String() + "/deep/er/file", []protocol.CID{root, deep, er, file}},
		{"large file", root.String() + "/large.bin", append([]protocol.CID{root, big}, leaves...)},
		{"symbolic link", link.String(), []protocol.CID{link}},
		{"document with a link", doc.String(), []protocol.CID{doc}},
	} {
		equal(t, c.name, fmt.Sprint(fetchEntity(t, s, c.target).order), fmt.Sprint(c.want))
	}

	delete(s.blocks, er)
	equal(t, "folder with an unavailable entry", fmt.Sprint(fetchEntity(t, s, deep.String()).order), fmt.Sprint([]protocol.CID{deep}))
}

// TestEntityScopeOfShardedDirectory checks that the response has every shard and no file content, and
// that a missing shard is an error.
func TestEntityScopeOfShardedDirectory(t *testing.T) {
	s, f := newMemSource(), files{}
	for i := range 1500 {
		f[fmt.Sprintf("%s-%04d", strings.Repeat("n", 200), i)] = "x"
	}
	root := s.directory(t, f)

	got := fetchEntity(t, s, root.String())
	if len(got.order) < 2 {
		t.Fatalf("got %d blocks, want a sharded folder", len(got.order))
	}
	equal(t, "blocks", len(got.order), len(s.blocks)-1) // all files share one block
	entries, err := unixfs.NewFS(t.Context(), got, root).ReadDir(".")
	ok(t, err)
	equal(t, "entries listed from the response", len(entries), len(f))

	delete(s.blocks, got.order[1])
	r := request(t, New(s, nil), "GET", "/ipfs/"+root.String()+"?format=car&dag-scope=entity")
	equal(t, "status with a missing shard", r.StatusCode, 404)
}

func TestScopesHaveDistinctETags(t *testing.T) {
	_, h, root := site(t)
	tags := map[string]bool{}
	for _, scope := range []dagScope{scopeAll, scopeEntity, scopeBlock} {
		r := request(t, h, "HEAD", "/ipfs/"+root.String()+"?format=car&dag-scope="+string(scope))
		tags[r.Header.Get("Etag")] = true
	}
	equal(t, "distinct tags", len(tags), 3)
}
