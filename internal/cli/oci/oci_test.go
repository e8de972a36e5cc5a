package oci

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/cli/oci/ocitest"
	"github.com/meshnode/meshnode/internal/cli/remote"
	"github.com/meshnode/meshnode/internal/core/task/image"
)

// isolate hides the user's credentials and daemon. It returns Docker's directory.
func isolate(t testing.TB) string {
	home := t.TempDir()
	for _, name := range []string{"HOME", "DOCKER_CONFIG", "XDG_CONFIG_HOME", "XDG_RUNTIME_DIR", "REGISTRY_AUTH_FILE"} {
		t.Setenv(name, home)
	}
	t.Setenv("DOCKER_HOST", "unix://"+home+"/none.sock")
	t.Setenv("DOCKER_CONTEXT", "")
	t.Setenv("DOCKER_TLS_VERIFY", "")
	return home
}

func sample(arch string, seed byte) ocitest.Image {
	noise := make([]byte, 200<<10)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(noise) // never fails
	return ocitest.Image{
		OS: "linux", Arch: arch, Env: []string{"A=1"}, Entrypoint: []string{"/tool"}, Cmd: []string{"--help"}, WorkDir: "/app",
		Layers: [][]byte{ocitest.Tar(map[string][]byte{"tool": noise}), ocitest.Tar(map[string][]byte{"arch": []byte(arch)})},
	}
}

// pulled is all of an image.
type pulled struct {
	digest   string
	variants []Variant
	content  [][]byte // of the first variant's blobs
}

func pull(ctx context.Context, text, cacheDir string, archs ...string) (p pulled, err error) {
	ref, err := Parse(text)
	if err != nil {
		return p, err
	}
	img, err := Open(ctx, ref, Options{Remote: &remote.Client{}, CacheDir: cacheDir})
	if err != nil {
		return p, err
	}
	defer img.Close()
	p.digest = img.Digest
	if p.variants, err = img.Variants(ctx, archs); err != nil {
		return p, err
	}
	for _, b := range p.variants[0].Blobs {
		r, err := b.Open(ctx)
		if err != nil {
			return p, err
		}
		data, err := io.ReadAll(r)
		if err = errors.Join(err, r.Close()); err != nil {
			return p, err
		}
		p.content = append(p.content, data)
	}
	return p, nil
}

// mustPull checks that a reference yields an image, with its layers in any form.
func mustPull(t *testing.T, text string, want ocitest.Image) pulled {
	t.Helper()
	p, err := pull(t.Context(), text, "", want.Arch)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	settings := api.ImagePlatform{Arch: want.Arch, Env: want.Env, Entrypoint: want.Entrypoint, Cmd: want.Cmd, WorkDir: want.WorkDir}
	if got := p.variants[0].Platform; !reflect.DeepEqual(got, settings) || len(p.content) != len(want.Layers) {
		t.Fatalf("%s: got %+v with %d layers", text, got, len(p.content))
	}
	for i, layer := range want.Layers {
		isSame := bytes.Equal(p.content[i], layer) || bytes.Equal(p.content[i], ocitest.Gzip(layer))
		if !isSame || p.variants[0].Blobs[i].DiffID != ocitest.Digest(layer) {
			t.Errorf("%s: layer %d differs", text, i)
		}
	}
	return p
}

// mustFail checks that the error for a reference, or its hint, contains a text.
func mustFail(t *testing.T, text, want string) {
	t.Helper()
	_, err := pull(t.Context(), text, "", "amd64")
	message := fmt.Sprint(err)
	if hinted, ok := errors.AsType[*cause.HintError](err); ok {
		message += "\n" + hinted.Hint
	}
	if err == nil || !strings.Contains(message, want) {
		t.Errorf("%s: got %q, want %q", text, message, want)
	}
}

func file(t testing.TB, data []byte) string {
	return filepath.Join(ocitest.Write(t, map[string][]byte{"a:b.tar": data}), "a:b.tar")
}

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"python:3.13":                       "index.docker.io/library/python:3.13",
		"docker://registry.example/a/b":     "registry.example/a/b:latest",
		"http://registry.example:5000/a:v1": "registry.example:5000/a:v1",
		"localhost/a":                       "localhost/a:latest",
	} {
		if r, err := Parse(text); err != nil || r.name.Name() != want || r.String() != text {
			t.Errorf("%s: got %v, %v", text, r.name, err)
		}
	}
	for text, want := range map[string]string{
		"docker://ada:s3cret@registry.example/a": "must not contain a password",
		"library://a/b":                          "not supported",
		"./image":                                "docker-archive:FILE",
		"tools.sif":                              "docker-archive:FILE",
		"Python":                                 "lowercase",
		"a@sha256:12":                            "not of the form",
		"":                                       "not of the form",
		"oci:":                                   "must be followed",
		"http://tools":                           "must be followed by a registry",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestDockerArchive(t *testing.T) {
	img := sample("amd64", 1)
	saved := ocitest.Tar(img.Saved("tools:v1"))
	plain := file(t, saved)
	for _, text := range []string{plain, plain + ":tools:v1", plain + ":docker.io/library/tools:v1", file(t, ocitest.Gzip(saved))} {
		if p := mustPull(t, "docker-archive:"+text, img); p.digest != ocitest.Digest(img.Config()) {
			t.Errorf("%s has the digest %s", text, p.digest)
		}
	}
	with := func(name string, data []byte) string {
		members := img.Saved()
		if members[name] = data; data == nil {
			delete(members, name)
		}
		return "docker-archive:" + file(t, ocitest.Tar(members))
	}
	compressed := ocitest.Gzip(img.Layers[0])
	if p := mustPull(t, with("0/layer.tar", compressed), img); p.variants[0].Blobs[0].Digest != ocitest.Digest(compressed) {
		t.Error("a compressed layer passes for its uncompressed form")
	}
	mustFail(t, with("0/layer.tar", img.Layers[1]), ErrDigest.Error())
	mustFail(t, with("1/layer.tar", nil), "layer 2")
	mustFail(t, with("manifest.json", nil), "oci-archive:FILE")
	mustFail(t, with("manifest.json", []byte(`[{"Config": "config.json"}]`)), "it has 0 layers, but its configuration lists 2")
	mustFail(t, with("manifest.json", []byte(`[{"RepoTags": ["a:1"]}, {"RepoTags": ["b:1"]}]`)), "a:1, b:1")
	mustFail(t, "docker-archive:"+plain+":other", "tools:v1")
	mustFail(t, "docker-archive:"+file(t, saved[:len(saved)/2]), "not a complete tar file")
	mustFail(t, "docker-archive:"+t.TempDir(), "oci:DIR")
}

func TestLinksStayInTheArchive(t *testing.T) {
	img := sample("amd64", 1)
	img.Layers[1] = img.Layers[0]
	linkedTo := func(target string) string {
		var head bytes.Buffer
		w := tar.NewWriter(&head)
		if err := errors.Join(w.WriteHeader(&tar.Header{Typeflag: tar.TypeSymlink, Name: "1/layer.tar", Linkname: target}), w.Flush()); err != nil {
			t.Fatal(err)
		}
		members := img.Saved()
		delete(members, "1/layer.tar")
		return "docker-archive:" + file(t, append(head.Bytes(), ocitest.Tar(members)...))
	}
	mustPull(t, linkedTo("../0/layer.tar"), img)
	mustFail(t, linkedTo("layer.tar"), "does not exist")
	mustFail(t, linkedTo(file(t, img.Layers[0])), "does not exist")
}

func TestLayoutWithLinkedBlob(t *testing.T) {
	img := sample("amd64", 1)
	dir := ocitest.Write(t, ocitest.Layout(map[string]ocitest.Image{"one": img}))
	blob := filepath.Join(dir, "blobs", strings.Replace(ocitest.Digest(img.Config()), ":", "/", 1))
	elsewhere := filepath.Join(t.TempDir(), "blob")
	if err := errors.Join(os.Rename(blob, elsewhere), os.Symlink(elsewhere, blob)); err != nil {
		t.Fatal(err)
	}
	mustPull(t, "oci:"+dir, img)
}

func TestLayout(t *testing.T) {
	one, two := sample("amd64", 1), sample("amd64", 2)
	mustPull(t, "oci:"+ocitest.Write(t, ocitest.Layout(map[string]ocitest.Image{"one": one})), one)
	both := ocitest.Layout(map[string]ocitest.Image{"one": one, "two": two})
	dir := ocitest.Write(t, both)
	if p, q := mustPull(t, "oci:"+dir+":two", two), mustPull(t, "oci-archive:"+file(t, ocitest.Tar(both))+":two", two); p.digest != q.digest {
		t.Errorf("the digests are %s and %s", p.digest, q.digest)
	}
	mustFail(t, "oci:"+dir, "one, two")
	mustFail(t, "oci:"+t.TempDir(), "no index.json")

	for _, content := range [][]byte{ocitest.Gzip(two.Layers[0]), two.Config()} {
		blob := filepath.Join(dir, "blobs", strings.Replace(ocitest.Digest(content), ":", "/", 1))
		flipped := append([]byte{content[0] + 1}, content[1:]...)
		for _, damaged := range [][]byte{content[:len(content)-1], append(bytes.Clone(content), ' '), flipped} {
			if err := os.WriteFile(blob, damaged, 0o644); err != nil {
				t.Fatal(err)
			}
			mustFail(t, "oci:"+dir+":two", ErrDigest.Error())
		}
	}
}

func FuzzArchive(f *testing.F) {
	img := ocitest.Image{OS: "linux", Arch: "amd64", Layers: [][]byte{ocitest.Tar(nil)}}
	f.Add(ocitest.Tar(img.Saved()))
	f.Add(ocitest.Tar(ocitest.Layout(map[string]ocitest.Image{"a": img})))
	f.Fuzz(func(t *testing.T, data []byte) {
		name := file(t, data)
		for _, transport := range []string{dockerArchive, ociArchive} {
			p, _ := pull(t.Context(), transport+":"+name, "", "amd64")
			for i, content := range p.content {
				if p.variants[0].Blobs[i].Digest != ocitest.Digest(content) {
					t.Errorf("%s: blob %d was not verified", transport, i)
				}
			}
		}
	})
}

func TestProcessSettings(t *testing.T) {
	c, err := parseConfig([]byte(`{"os": "linux", "architecture": "amd64",
		"config": {"User": "app:staff", "StopSignal": "SIGQUIT", "Entrypoint": [""], "Cmd": ["run"], "Env": null}}`))
	if err != nil {
		t.Fatal(err)
	}
	v, err := c.variant(0, nil)
	want := image.Process{User: "app:staff", StopSignal: "SIGQUIT"}
	if err != nil || v.Platform.Entrypoint != nil || image.ProcessOf(&v.Platform) != want {
		t.Errorf("got %+v and %v", v.Platform, err)
	}
}
