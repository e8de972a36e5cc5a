package unixfs

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
)

// TestAbandonedExports starts an export next to a running and an abandoned one. Only the abandoned
// one is removed.
func TestAbandonedExports(t *testing.T) {
	dir := t.TempDir()
	ended := filepath.Join(dir, stagingPrefix+"1")
	ok(t, os.Mkdir(ended, 0o700))
	ok(t, os.WriteFile(filepath.Join(ended, "content"), []byte("half"), 0o600))
	mine := filepath.Join(dir, ".meshnode-gets") // a similar name
	ok(t, os.Mkdir(mine, 0o700))

	going, done, err := stagingDir(filepath.Join(dir, "one"))
	ok(t, err)
	other, doneToo, err := stagingDir(filepath.Join(dir, "two"))
	ok(t, err)
	doneToo()
	left, err := os.ReadDir(dir)
	ok(t, err)
	var names []string
	for _, e := range left {
		names = append(names, e.Name())
	}
	if want := []string{filepath.Base(going), filepath.Base(mine)}; !slices.Equal(names, want) {
		t.Errorf("beside %s and %s there are %q, want %q", going, other, names, want)
	}
	done()
}

func TestExportLeavesNothingBehind(t *testing.T) {
	m := newMemory()
	file, _ := PutLeaf(t.Context(), m, []byte("x"))
	named := func(names ...string) protocol.CID {
		n := Node{Kind: KindDirectory}
		for _, name := range names {
			n.Links = append(n.Links, dag.Link{Name: name, CID: file.Link.CID, Total: 1})
		}
		return m.node(t, &n)
	}
	slot := Node{Kind: KindHAMT, hash: hashMurmur3, fanout: 256}
	slot.Links = []dag.Link{{Name: "00../../x", CID: file.Link.CID, Total: 1}}
	missing := Node{Kind: KindDirectory, Links: []dag.Link{{Name: "a", CID: file.Link.CID}, {Name: "b", CID: raw([]byte("missing"))}}}
	deep := Node{Kind: KindDirectory}
	for range dag.MaxNesting + 2 {
		deep = Node{Kind: KindDirectory, Links: []dag.Link{{Name: "d", CID: m.node(t, &deep)}}}
	}
	for name, root := range map[string]protocol.CID{
		"parent":          named(".."),
		"here":            named("."),
		"nested":          named("a/b"),
		"absolute":        named("/etc/x"),
		"nul":             named("a\x00b"),
		"no name":         named(""),
		"twice":           named("a", "a"),
		"too long":        named(strings.Repeat("a", 256)),
		"in a HAMT":       m.node(t, &slot),
		"missing block":   m.node(t, &missing),
		"too deep":        m.node(t, &deep),
		"a symbolic link": m.node(t, &Node{Kind: KindSymlink, Data: []byte("/")}),
	} {
		dir := t.TempDir()
		if err := Export(t.Context(), m, root, filepath.Join(dir, "out"), nil); err == nil {
			t.Errorf("%s: written", name)
		}
		left, err := os.ReadDir(dir)
		ok(t, err)
		equal(t, name+": files left", len(left), 0)
	}
}
