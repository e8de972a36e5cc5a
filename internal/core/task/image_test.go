package task_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/image"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/images"
	"github.com/meshnode/meshnode/internal/feature/images/imagecache"
	"github.com/meshnode/meshnode/internal/feature/images/imagetest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// preferring records the nodes that a task wants to ask first.
type preferring struct {
	*blocks
	holders []peer.ID
}

func (p *preferring) Getter(in []protocol.Input) storage.Getter {
	for _, input := range in {
		p.holders = append(p.holders, input.Holders...)
	}
	return p.blocks
}

// observed records the calls of a task that prepares one thing at a time.
type observed []string

func (o *observed) Preparing(what string, done, total int64) {
	*o = append(*o, fmt.Sprintf("%s, finished: %t", what, done == total))
}

func (o *observed) Prepared() { *o = append(*o, "prepared") }

func TestImages(t *testing.T) {
	var calls observed
	b, pool, nodeDir := newBlocks(), &fakePool{}, t.TempDir()
	inputs := &preferring{blocks: b}
	holders := func(context.Context, protocol.CID) []peer.ID { return []peer.ID{"submitter", "other"} }
	run := func(nodeDir, arch string, l api.ImageLayer) error {
		m := b.job(t, []string{"input\n"}, 100, protocol.Stage{Kind: protocol.MapStage, Steps: steps(&protocol.Program{Kind: protocol.Exec, Command: "cat"})})
		m.Submitter = "submitter"
		image.Attach(m, &api.Image{Reference: "tool:1", Digest: l.DiffID, Platforms: []api.ImagePlatform{
			{Arch: arch, Layers: []api.ImageLayer{l}, Entrypoint: []string{"tool"}, Cmd: []string{"--help"}},
		}})
		r, host := withHost(pool, task.Config{Store: b, Inputs: inputs, Dir: t.TempDir()})
		provider := &images.Provider{Cache: imagecache.New(imagecache.Config{NodeDir: nodeDir}), Inputs: inputs, Holders: holders}
		host.Images = provider.Provide
		_, err := r.Run(t.Context(), task.Work{Manifest: m, Observer: &calls, Inputs: []protocol.Input{{CID: m.Stages[0].Splits}}})
		return err
	}
	blob := imagetest.Tar(imagetest.File("hello", 0o644, "world")).Gzip()
	good := api.ImageLayer{CID: b.add(t, string(blob.Blob)), DiffID: blob.DiffID, Size: int64(len(blob.Blob))}

	if err := run(nodeDir, runtime.GOARCH, good); err != nil {
		t.Fatal(err)
	}
	want := observed{"the image tool:1, finished: false", "the image tool:1, finished: true", "prepared"}
	if got := slices.Compact(calls); !slices.Equal(got, want) {
		t.Errorf("the task reported %q, want %q", got, want)
	}
	setup, _ := command.SetupOf(pool.runs[0].Program)
	if got, err := os.ReadFile(filepath.Join(setup.Image.Root, "hello")); string(got) != "world" {
		t.Errorf("the image's file has %q: %v", got, err)
	}
	if !slices.Equal(setup.Image.Entrypoint, []string{"tool"}) || !slices.Equal(setup.Image.Cmd, []string{"--help"}) {
		t.Errorf("the entry point is %q, with %q", setup.Image.Entrypoint, setup.Image.Cmd)
	}
	if dir, set := shellcmd.LookupEnv(pool.runs[0].Env, "MESHNODE_DIR"); set {
		t.Errorf("the layers count as content, so the command learns of %s", dir)
	}
	if !slices.Equal(inputs.holders, []peer.ID{"other"}) {
		t.Errorf("the task asks %q first, want the holders but for the submitter", inputs.holders)
	}
	gone := api.ImageLayer{CID: protocol.NewCID(protocol.CodecRaw, []byte("gone")), DiffID: good.DiffID}
	if err := run(nodeDir, runtime.GOARCH, gone); err != nil {
		t.Errorf("a cached layer was fetched: %v", err)
	}

	notADirectory := filepath.Join(setup.Image.Root, "hello")
	forged := api.ImageLayer{CID: good.CID, DiffID: imagetest.Tar().DiffID}
	for text, c := range map[string]struct {
		err  error
		kind protocol.FailKind
		code int
	}{
		"could not be read from any node": {run(t.TempDir(), runtime.GOARCH, gone), protocol.FailInput, 0},
		"tool:1 is refused: layer 1":      {run(nodeDir, runtime.GOARCH, forged), protocol.FailLoad, 0},
		"no variant for linux/":           {run(nodeDir, "vax", good), protocol.FailHost, protocol.Unavailable},
		"cannot provide the image":        {run(notADirectory, runtime.GOARCH, good), protocol.FailHost, protocol.Unavailable},
	} {
		var f *task.Failed
		if !errors.As(c.err, &f) || f.Kind != c.kind || f.Code != c.code || !strings.Contains(f.Text, text) {
			t.Errorf("got %#v, want %s with code %d: %s", c.err, c.kind, c.code, text)
		}
	}
}

func (*observed) Report(protocol.Progress) {}
