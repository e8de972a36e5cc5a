package imagecache

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/feature/images/imagetest"
	"github.com/meshnode/meshnode/internal/feature/images/layer"
)

type layers = []imagetest.Layer

var (
	archive  = imagetest.Tar
	dir      = imagetest.Dir
	symlink  = imagetest.Symlink
	hardLink = imagetest.HardLink
)

func file(name, content string) imagetest.Entry { return imagetest.File(name, 0o644, content) }

// trees lists images and their paths. A path has its mode if that is unusual, and its content or target.
var trees = map[string]struct {
	layers layers
	want   string
}{
	"compressions": {
		layers{archive(file("a", "1")), archive(file("b", "2")).Gzip(), archive(file("c", "3")).Zstd(), archive().Gzip()},
		"a=1 b=2 c=3",
	},
	"a layer is repeated": {
		layers{archive(file("a", "1")), archive(file("a", "2"), file("b", "2")), archive(file("a", "1"))},
		"a=1 b=2",
	},
	"types replace each other": {
		layers{
			archive(dir("d", 0o755), file("d/x", ""), file("f", "1"), dir("real", 0o755), symlink("l", "real")),
			archive(file("d", "2"), dir("f", 0o755), dir("l", 0o755), file("l/y", "3")),
		},
		"d=2 f/ l/ l/y=3 real/",
	},
	"whiteouts": {
		layers{
			archive(dir("d", 0o755), file("d/x", ""), file("f", ""), file("kept", "1"), symlink("l", "kept")),
			archive(file(".wh.d", ""), file(".wh.f", ""), file(".wh.l", ""), file(".wh.none", ""), file("none/.wh.x", ""), file("kept/.wh.x", "")),
		},
		"kept=1",
	},
	"a whiteout spares its own layer": {
		layers{
			archive(dir("d", 0o755), file("d/old", ""), file("f", "1")),
			archive(file("d/new", "2"), file(".wh.d", ""), file("f", "3"), file(".wh.f", "")),
		},
		"d/ d/new=2 f=3",
	},
	"opaque directories": {
		layers{
			archive(dir("d", 0o755), file("d/old", ""), dir("d/sub", 0o755), file("d/sub/old", ""), file("f", "0")),
			archive(file("d/sub/early", "1"), file("d/.wh..wh..opq", ""), file("d/late", "2")),
		},
		"d/ d/late=2 d/sub/ d/sub/early=1 f=0",
	},
	"an opaque root": {layers{archive(file("old", "")), archive(file(".wh..wh..opq", ""), file("new", "1"))}, "new=1"},
	"hard links": {
		layers{
			archive(file("a", "1"), hardLink("b", "a"), symlink("l", "a"), hardLink("m", "l")),
			archive(hardLink("c", "./b"), file("a", "2"), hardLink("d", "/a")),
		},
		"a=2 b=1 c=1(b) d=2(a) l->a m->a(l)",
	},
	"paths through links": {
		layers{
			archive(dir("usr", 0o755), dir("usr/bin", 0o755), file("usr/bin/old", ""), symlink("bin", "usr/bin"), symlink("usr/abs", "/bin")),
			archive(file("bin/a", "1"), file("usr/abs/b", "2"), file("bin/.wh.old", ""), hardLink("c", "bin/a")),
		},
		"bin->usr/bin c=1 usr/ usr/abs->/bin usr/bin/ usr/bin/a=1(c) usr/bin/b=2",
	},
	"modes": {
		layers{
			archive(dir("closed", 0), imagetest.File("closed/secret", 0, "1"), dir("ro", 0o555), dir("tmp", 0o1777), dir("mail", 0o2775)),
			archive(imagetest.File("ro/x", 0o444, "2"), dir("closed/sub", 0o500), hardLink("closed/sub/h", "closed/secret")),
		},
		"closed/[d---------] closed/secret=1[----------] closed/sub/[dr-x------] closed/sub/h=1(closed/secret)[----------] " +
			"mail/[dgrwxrwxr-x] ro/[dr-xr-xr-x] ro/x=2[-r--r--r--] tmp/[dtrwxrwxrwx]",
	},
	"times": {
		layers{
			archive(dir(".", 0o755), dir("d", 0o755).At(time.Unix(5, 6)), file("d/f", "").At(time.Unix(-7, 0)), symlink("l", "d").At(time.Unix(8, 9))),
			archive(file("d/g", "")),
		},
		"d/@5.000000006 d/f=@-7.000000000 d/g= l->d@8.000000009",
	},
	"no devices and no privileges": {
		layers{archive(
			imagetest.Of(tar.TypeChar, "null", 0o644), imagetest.Of(tar.TypeBlock, "disk", 0o644),
			imagetest.Of(tar.TypeFifo, "pipe", 0o622), imagetest.File("su", 0o6755, "1"),
		)},
		"disk= null= pipe=[prw--w--w-] su=1[-rwxr-xr-x]",
	},
	"names stay inside": {
		layers{archive(file("../up", "1"), file("/absolute", "2"), file("a/../../../b", "3"), hardLink("h", "../../up"), file("caf\xe9", "4"))},
		"absolute=2 b=3 caf\xe9=4 h=1 up=1(h)",
	},
	"links stay inside": {
		layers{archive(symlink("up", "../../.."), file("up/a", "1"), symlink("odd", "missing/../made"), file("odd/b", "2"))},
		"a=1 made/ made/b=2 odd->missing/../made up->../../..",
	},
}

func TestTrees(t *testing.T) {
	for name, c := range trees {
		t.Run(name, func(t *testing.T) {
			if got := summarize(imagetest.Describe(t, newFixture(t).mustProvide(c.layers...))); got != c.want {
				t.Errorf("the tree is\n%s, want\n%s", got, c.want)
			}
		})
	}
}

func summarize(items map[string]imagetest.Item) string {
	var words []string
	for _, name := range slices.Sorted(maps.Keys(items)) {
		item, usual := items[name], fs.FileMode(0o644)
		word := name + "=" + item.Content
		switch {
		case name == ".":
			continue
		case item.Mode.IsDir():
			word, usual = name+"/", fs.ModeDir|0o755
		case item.Mode&fs.ModeSymlink != 0:
			word, usual = name+"->"+item.Content, item.Mode
		}
		if item.SameAs != "" {
			word += "(" + item.SameAs + ")"
		}
		if item.Mode != usual {
			word += "[" + item.Mode.String() + "]"
		}
		if !item.Time.Equal(imagetest.Time) && !isImplied(item) {
			word += fmt.Sprintf("@%d.%09d", item.Time.Unix(), item.Time.Nanosecond())
		}
		words = append(words, word)
	}
	return strings.Join(words, " ")
}

// isImplied reports whether an item is a directory that no layer lists.
func isImplied(item imagetest.Item) bool { return item.Mode.IsDir() && item.Time.Unix() == 0 }

func TestLinksDoNotReachTheHost(t *testing.T) {
	f, outside := newFixture(t), t.TempDir()
	victim := filepath.Join(outside, "victim")
	if err := os.WriteFile(victim, []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	before := imagetest.Describe(t, outside)
	links := archive(symlink("abs", outside), symlink("rel", strings.Repeat("../", 20)+outside), symlink("direct", victim))
	root := f.mustProvide(links, archive(
		file("abs/.wh.victim", ""), file("rel/.wh..wh..opq", ""), file("abs/new", "1"), file("rel/victim", "2"),
		hardLink("alias", "direct"), imagetest.File("direct", 0o777, "3"), dir("abs", 0o777),
	))
	if got, _ := os.ReadFile(filepath.Join(root, victim)); string(got) != "2" {
		t.Errorf("the file below the link has %q inside the root", got)
	}
	for _, target := range []string{victim, "abs/victim", "rel/victim"} {
		if _, _, err := f.provide(t.Context(), links, archive(hardLink("stolen", target))); !errors.Is(err, layer.ErrInvalid) {
			t.Errorf("a hard link to %s returned %v", target, err)
		}
	}
	if after := imagetest.Describe(t, outside); !maps.Equal(before, after) {
		t.Errorf("the directory outside changed from %v to %v", before, after)
	}
}

func TestBadLayersAreRefused(t *testing.T) {
	good := archive(file("a", strings.Repeat("x", 2000)))
	cut := func(l imagetest.Layer, n int) imagetest.Layer {
		return imagetest.Layer{Blob: l.Blob[:len(l.Blob)-n], DiffID: l.DiffID}
	}
	var huge bytes.Buffer // a header alone, so the limit must apply before the content is read
	if err := tar.NewWriter(&huge).WriteHeader(&tar.Header{Name: "huge", Size: 1 << 50}); err != nil {
		t.Fatal(err)
	}
	many := func(n int, entry imagetest.Entry) imagetest.Layer {
		return archive(slices.Repeat([]imagetest.Entry{entry}, n)...)
	}
	most := strings.Repeat("x", 600<<10)
	long := strings.Repeat("n", 250) + "/"
	for name, c := range map[string]struct {
		layers layers
		want   string
	}{
		"wrong digest":       {layers{{Blob: good.Blob, DiffID: archive().DiffID}}, "but the image lists"},
		"no archive":         {layers{imagetest.Plain(bytes.Repeat([]byte("junk"), 500))}, "not an intact tar"},
		"truncated archive":  {layers{imagetest.Plain(good.Blob[:1000])}, "not an intact tar"},
		"truncated gzip":     {layers{cut(good.Gzip(), 4)}, "not an intact tar"},
		"truncated zstd":     {layers{cut(good.Zstd(), 4)}, "not an intact tar"},
		"declared bytes":     {layers{imagetest.Plain(huge.Bytes())}, "files exceed the limit"},
		"bytes of two":       {layers{archive(file("a", most)).Gzip(), archive(file("b", most)).Zstd()}, "files exceed the limit"},
		"padding":            {layers{imagetest.Plain(make([]byte, 4<<20)).Gzip()}, "archive exceeds the limit"},
		"files":              {layers{many(101, file("a", ""))}, "limit of 100 files"},
		"a repeated layer":   {layers{many(60, file("a", "")), many(60, file("a", ""))}, "limit of 100 files"},
		"implied files":      {layers{archive(file(strings.Repeat("d/", 100)+"a", ""))}, "limit of 100 files"},
		"long name":          {layers{archive(file(strings.Repeat("n", 256), ""))}, "255 bytes for a name"},
		"long path":          {layers{archive(file(strings.Repeat(long, 17)+"a", ""))}, "limit of 4095 bytes"},
		"long path via link": {layers{archive(symlink("l", strings.Repeat(long, 16)), file("l/"+long+"a", ""))}, "4095 for a path"},
		"link loop":          {layers{archive(symlink("l", "l"), file("l/a", ""))}, "more than 40 symbolic links"},
		"slow links":         {layers{archive(symlink("l", strings.Repeat("./", 2000))), many(20, file("l/a", ""))}, "too long to resolve"},
		"empty link":         {layers{archive(symlink("l", ""))}, "invalid target"},
		"root is a link":     {layers{archive(symlink("..", "elsewhere"))}, "root is not a directory"},
		"below a file":       {layers{archive(file("f", ""), file("f/a", ""))}, "not a directory"},
		"link to directory":  {layers{archive(dir("d", 0o755), hardLink("h", "d"))}, "not a file of the image"},
		"whiteout of parent": {layers{archive(file("d/.wh...", ""))}, "names no file"},
		"unknown type":       {layers{archive(imagetest.Of('Z', "z", 0))}, "unknown type"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.cfg.Limits = layer.Limits{Bytes: 1 << 20, Entries: 100}
			if _, _, err := f.provide(t.Context(), c.layers...); !errors.Is(err, layer.ErrInvalid) || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, want an invalid layer: %s", err, c.want)
			}
			if left := f.list(); strings.Contains(left, "image ") || strings.Contains(left, "partial") {
				t.Errorf("the cache has %s", left)
			}
		})
	}
}

// FuzzLayer checks that any archive is either unpacked or refused as invalid.
func FuzzLayer(f *testing.F) {
	for _, c := range trees {
		f.Add(c.layers[0].Blob)
	}
	f.Fuzz(func(t *testing.T, blob []byte) {
		x := newFixture(t)
		x.cfg.Limits = layer.Limits{Bytes: 1 << 20, Entries: 100}
		_, release, err := x.provide(t.Context(), imagetest.Plain(blob))
		if err == nil {
			release()
		} else if !errors.Is(err, layer.ErrInvalid) {
			t.Error(err)
		}
	})
}
