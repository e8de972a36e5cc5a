package oci

import (
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"sync/atomic"
	"testing"

	"github.com/meshnode/meshnode/internal/cli/oci/ocitest"
)

// serveDaemon answers as Docker does for the image lab/tools:v1, and returns the address.
func serveDaemon(t *testing.T, img ocitest.Image, export func() []byte) string {
	dir, err := os.MkdirTemp("", "mn") // a socket needs a short path
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	listener, err := net.Listen("unix", dir+"/docker.sock")
	if err != nil {
		t.Fatal(err)
	}
	id := ocitest.Digest(img.Config())
	answer := func(w http.ResponseWriter, q *http.Request) {
		switch q.URL.Path {
		case "/images/lab/tools:v1/json":
			json.NewEncoder(w).Encode(map[string]any{
				"Id": id, "Os": img.OS, "Architecture": img.Arch,
				"Config": map[string]any{"Env": img.Env, "Entrypoint": img.Entrypoint, "Cmd": img.Cmd, "WorkingDir": img.WorkDir},
				"RootFS": map[string]any{"Type": "layers", "Layers": []string{ocitest.Digest(img.Layers[0]), ocitest.Digest(img.Layers[1])}},
			})
		case "/images/" + id + "/get":
			w.Write(export())
		default:
			http.Error(w, `{"message": "No such image"}`, http.StatusNotFound)
		}
	}
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(answer)}}
	server.Start()
	t.Cleanup(server.Close)
	return "unix://" + dir + "/docker.sock"
}

func TestDaemon(t *testing.T) {
	isolate(t)
	const ref = "docker-daemon:lab/tools:v1"
	mustFail(t, ref, "cannot reach Docker's daemon")

	img := sample("amd64", 1)
	saved := ocitest.Tar(img.Saved())
	var exports atomic.Int32
	t.Setenv("DOCKER_HOST", serveDaemon(t, img, func() []byte {
		exports.Add(1)
		return saved
	}))
	if p := mustPull(t, ref, img); p.digest != ocitest.Digest(img.Config()) || exports.Load() != 1 {
		t.Errorf("got the digest %s after %d exports", p.digest, exports.Load())
	}
	if _, err := pull(t.Context(), ref, "", "arm64"); err == nil || exports.Load() != 1 {
		t.Errorf("another platform: %v, after %d exports", err, exports.Load())
	}
	mustFail(t, "docker-daemon:other", "No such image")

	t.Setenv("DOCKER_HOST", serveDaemon(t, img, func() []byte { return saved[:len(saved)/2] }))
	mustFail(t, ref, "not a complete tar file")
	t.Setenv("DOCKER_HOST", serveDaemon(t, img, func() []byte { return ocitest.Tar(sample("amd64", 2).Saved()) }))
	mustFail(t, ref, "lacks the layers")
}

func TestDaemonOfTheCurrentContext(t *testing.T) {
	own := isolate(t) + "/desktop.sock"
	t.Setenv("DOCKER_CONFIG", ocitest.Write(t, map[string][]byte{
		"config.json": []byte(`{"currentContext": "desktop"}`),
		"contexts/meta/" + digestOf([]byte("desktop")).Hex + "/meta.json": []byte(`{"Endpoints": {"docker": {"Host": "unix://` + own + `"}}}`),
	}))
	if host, usesTLS, err := contextHost(); host != "unix://"+own || usesTLS || err != nil {
		t.Errorf("got %s, %v, %v", host, usesTLS, err)
	}
	t.Setenv("DOCKER_HOST", "ssh://localhost")
	if _, _, err := daemonAddress(); err == nil {
		t.Error("an address for SSH was accepted")
	}
}
