package node

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// TestCARBetweenMeshes exports a directory from a node that does not hold it, and imports it into another
// mesh.
func TestCARBetweenMeshes(t *testing.T) {
	first := startNode(t, nil, Config{})
	dir := t.TempDir()
	must(t, os.MkdirAll(filepath.Join(dir, "folder", "inner"), 0o700))
	text := strings.Repeat("all the same\n", 300_000)
	must(t, os.WriteFile(filepath.Join(dir, "folder", "inner", "file"), []byte(text), 0o600))
	must(t, os.WriteFile(filepath.Join(dir, "folder", "other"), []byte("x"), 0o600))
	added, err := first.Add(t.Context(), filepath.Join(dir, "folder"), nil)
	must(t, err)
	second := startNode(t, first, Config{})
	waitFor(t, "the second knows the first", func() bool { return len(second.core.Mesh.Alive()) == 2 })
	var file, again bytes.Buffer
	must(t, second.ExportCAR(t.Context(), added.CID, &file))
	must(t, first.ExportCAR(t.Context(), added.CID, &again))
	if !bytes.Equal(file.Bytes(), again.Bytes()) {
		t.Error("two nodes write different files")
	}

	mesh := startMesh(t, 3)
	var done, total int64
	got, err := mesh[0].ImportCAR(t.Context(), bytes.NewReader(file.Bytes()), int64(file.Len()), func(d, t int64) { done, total = d, t })
	must(t, err)
	if len(got.Roots) != 1 || got.Roots[0] != added.CID || got.Copies != 3 || got.Bytes != int64(file.Len()) || done != total {
		t.Errorf("got %+v, reported %d of %d", got, done, total)
	}
	for i, n := range mesh {
		if whole, err := n.core.Store.Complete(t.Context(), added.CID); err != nil || !whole {
			t.Errorf("node %d does not hold it: %v", i, err)
		}
	}
	out := filepath.Join(t.TempDir(), "out")
	must(t, mesh[1].Get(t.Context(), added.CID, out, nil))
	back, err := os.ReadFile(filepath.Join(out, "inner", "file"))
	must(t, err)
	if string(back) != text {
		t.Error("the content changed")
	}
}

// TestInvalidCAR checks that a damaged or incomplete CAR file is rejected and leaves no blocks.
func TestInvalidCAR(t *testing.T) {
	n := startNode(t, nil, Config{})
	path, _ := writeLines(t, 200_000) // more than one block
	added, err := n.Add(t.Context(), path, nil)
	must(t, err)
	var file bytes.Buffer
	must(t, n.ExportCAR(t.Context(), added.CID, &file))
	root, err := n.core.Store.Get(t.Context(), added.CID)
	must(t, err)
	links, err := storage.Links(added.CID, root)
	must(t, err)
	head := file.Bytes()[:bytes.LastIndex(file.Bytes(), []byte(links[0]))-3] // ends before the three-byte length of that block

	other := startNode(t, nil, Config{})
	blocks, size := other.core.Store.Stats()
	for text, content := range map[string][]byte{
		"lacks block " + links[0].String() + " of its root " + added.CID.String(): head,
		"the file is truncated":                      file.Bytes()[:file.Len()-1],
		storage.ErrMismatch.Error():                  append(bytes.Clone(file.Bytes()[:file.Len()-1]), '?'),
		"the header at byte 0: not a CAR file that ": []byte("something else"),
	} {
		_, err := other.ImportCAR(t.Context(), bytes.NewReader(content), 0, nil)
		if !errors.Is(err, ErrInput) || !strings.Contains(err.Error(), text) {
			t.Errorf("got %v, want %s", err, text)
		}
		if b, s := other.core.Store.Stats(); b != blocks || s != size {
			t.Errorf("%s: %d blocks are left behind", text, b-blocks)
		}
	}
	// The file may omit blocks that the node already has.
	if _, err := n.ImportCAR(t.Context(), bytes.NewReader(head), 0, nil); err != nil {
		t.Error(err)
	}
	absent := protocol.NewCID(protocol.CodecRaw, []byte("absent"))
	if err := other.ExportCAR(t.Context(), absent, &file); !errors.Is(err, ErrNotFound) {
		t.Errorf("got %v", err)
	}
}
