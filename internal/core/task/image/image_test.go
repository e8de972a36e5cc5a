package image

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

func described(archs ...string) *api.Image {
	digest := "sha256:" + strings.Repeat("a", 64)
	img := &api.Image{Reference: "tool:1", Digest: digest}
	for _, arch := range archs {
		own, common := protocol.NewCID(protocol.CodecRaw, []byte(arch)), protocol.NewCID(protocol.CodecRaw, nil)
		layers := []api.ImageLayer{{CID: own, DiffID: digest}, {CID: common, DiffID: digest}}
		img.Platforms = append(img.Platforms, api.ImagePlatform{Arch: arch, Layers: layers, Env: []string{"A=1"}})
	}
	return img
}

func jobWith(program protocol.Program) *protocol.Manifest {
	return &protocol.Manifest{Stages: []protocol.Stage{{Steps: []protocol.Program{program}}}}
}

func TestJobCarriesImage(t *testing.T) {
	for _, c := range []struct {
		img    *api.Image
		labels []string
		roots  int
	}{
		{described("arm64"), []string{protocol.LabelImages, "arch=arm64"}, 2},
		{described("amd64", "arm64"), []string{protocol.LabelImages}, 3},
	} {
		m := jobWith(protocol.Program{Kind: protocol.Exec, Command: "true"})
		Attach(m, c.img)
		if got, err := Of(m); err != nil || !reflect.DeepEqual(got, c.img) {
			t.Errorf("Of() = %+v, %v; want %+v", got, err, c.img)
		}
		if !slices.Equal(m.Require.Labels, c.labels) || len(m.Closure()) != c.roots || HasOtherContent(m) {
			t.Errorf("the job requires %q and retains %q", m.Require.Labels, m.Closure())
		}
		m.Content = append(m.Content, protocol.NewCID(protocol.CodecRaw, []byte("package")))
		if !HasOtherContent(m) {
			t.Error("the job's other content was overlooked")
		}
	}
}

func TestCheck(t *testing.T) {
	for want, spoil := range map[string]func(*api.Image){
		"no SHA-256 digest":    func(img *api.Image) { img.Digest = "md5:1" },
		"platforms, not 0":     func(img *api.Image) { img.Platforms = nil },
		"not an architecture":  func(img *api.Image) { img.Platforms[0].Arch = "a=b" },
		"layers, not 0":        func(img *api.Image) { img.Platforms[0].Layers = nil },
		"layers, not 258":      func(img *api.Image) { img.Platforms[0].Layers = slices.Repeat(img.Platforms[0].Layers, 129) },
		"layer 1 needs":        func(img *api.Image) { img.Platforms[0].Layers[0].DiffID = "sha256:../x" },
		"layer 2 needs":        func(img *api.Image) { img.Platforms[0].Layers[1].CID = "" },
		"NUL":                  func(img *api.Image) { img.Platforms[0].WorkDir = "/\x00" },
		"not UTF-8":            func(img *api.Image) { img.Reference = "caf\xe9.tar" },
		"bytes, but the limit": func(img *api.Image) { img.Platforms[0].Cmd = []string{strings.Repeat("x", MaxDescription)} },
	} {
		img := described("amd64")
		spoil(img)
		if err := Check(img); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Check() = %v, want: %s", err, want)
		}
	}
}

func FuzzDescription(f *testing.F) {
	f.Add(protocol.Encode(described("amd64", "arm64")))
	f.Fuzz(func(t *testing.T, description []byte) {
		img, err := Of(jobWith(protocol.Program{Kind: protocol.Exec, Args: description}))
		if len(description) > 0 && (img == nil) == (err == nil) {
			t.Errorf("Of() = %v, %v; a command must not run outside its image", img, err)
		}
	})
}
