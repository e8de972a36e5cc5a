package oci

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/meshnode/meshnode/internal/base/cause"
)

const (
	defaultDaemon = "unix:///var/run/docker.sock"
	saveHint      = "or save the image with docker save, and pass docker-archive:FILE"
)

// daemon reads one image from Docker's daemon. It can only export all layers, so it does that when the first is needed.
type daemon struct {
	client  *http.Client
	id      v1.Hash
	diffIDs []v1.Hash

	once    sync.Once
	archive *archive
	blobs   []Blob
	err     error // of the export
}

// inspected is the daemon's description of an image.
type inspected struct {
	ID                        v1.Hash
	OS, Architecture, Variant string
	Config                    settings
	RootFS                    struct{ Layers []v1.Hash }
}

func openDaemon(ctx context.Context, name string) (*Image, error) {
	network, address, err := daemonAddress()
	if err != nil {
		return nil, err
	}
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, network, address)
	}
	d := &daemon{client: &http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}}
	found, err := d.inspect(ctx, name)
	if err != nil {
		return nil, err
	}
	d.id = found.ID
	d.diffIDs = found.RootFS.Layers
	c := &config{OS: found.OS, Architecture: found.Architecture, Variant: found.Variant, Config: found.Config}
	c.RootFS.DiffIDs = d.diffIDs
	load := func(context.Context) (Variant, error) { return c.variant(len(d.diffIDs), d.layer) }
	return single(d.id, candidate{c.platform(), load}, d), nil
}

// Close implements io.Closer.
func (d *daemon) Close() error {
	if d.archive == nil {
		return nil
	}
	return d.archive.Close()
}

func (d *daemon) inspect(ctx context.Context, name string) (found inspected, err error) {
	body, err := d.get(ctx, name, "json")
	if err != nil {
		return found, err
	}
	data, err := readDocument(body)
	if err == nil {
		err = json.Unmarshal(data, &found)
	}
	if err != nil {
		return found, fmt.Errorf("reading Docker's description of it: %w", err)
	}
	return found, nil
}

// layer describes a layer by its diff ID, because its stored form is unknown until the export.
func (d *daemon) layer(i int) (Blob, error) {
	open := func(ctx context.Context) (io.ReadCloser, error) {
		d.once.Do(func() { d.err = d.export(ctx) })
		if d.err != nil {
			return nil, d.err
		}
		return d.blobs[i].Open(ctx)
	}
	return Blob{Digest: d.diffIDs[i].String(), Open: open}, checkDescriptor(v1.Descriptor{Digest: d.diffIDs[i]})
}

// export asks for the image by its ID, because its name may have moved.
func (d *daemon) export(ctx context.Context) error {
	body, err := d.get(ctx, d.id.String(), "get")
	if err != nil {
		return err
	}
	defer body.Close()
	if d.archive, err = spoolArchive(body); err != nil {
		return fmt.Errorf("the export of Docker's daemon: %w", err)
	}
	all, err := listSaved(d.archive)
	if err != nil {
		return err
	}
	for _, s := range all {
		c, _, err := s.readConfig(d.archive)
		if err == nil && slices.Equal(c.RootFS.DiffIDs, d.diffIDs) {
			v, err := s.variant(ctx, d.archive, c)
			d.blobs = v.Blobs
			return err
		}
	}
	return errors.New("the export of Docker's daemon lacks the layers that the daemon has described")
}

// get returns the body of a request about an image.
func (d *daemon) get(ctx context.Context, name, action string) (io.ReadCloser, error) {
	address := &url.URL{Scheme: "http", Host: "docker", Path: "/images/" + name + "/" + action}
	response, err := d.client.Do((&http.Request{Method: http.MethodGet, URL: address, Header: http.Header{}}).WithContext(ctx))
	if failed, ok := errors.AsType[*url.Error](err); ok { // its URL means nothing to the user
		return nil, cause.WithHint(fmt.Errorf("cannot reach Docker's daemon: %w", failed.Err), "start it, or name its socket in DOCKER_HOST; "+saveHint)
	} else if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusOK {
		return response.Body, nil
	}
	var refusal struct{ Message string }
	data, _ := readDocument(response.Body) // the status suffices
	_ = json.Unmarshal(data, &refusal)
	err = fmt.Errorf("the daemon answered: %s", cmp.Or(refusal.Message, response.Status))
	return nil, cause.WithHint(err, "list its images with: docker images")
}

// daemonAddress returns where the docker command would find its daemon.
func daemonAddress() (network, address string, err error) {
	host, usesTLS := os.Getenv("DOCKER_HOST"), os.Getenv("DOCKER_TLS_VERIFY") != ""
	if host == "" {
		if host, usesTLS, err = contextHost(); err != nil {
			return "", "", cause.WithHint(fmt.Errorf("reading Docker's current context: %w", err), "set DOCKER_HOST; "+saveHint)
		}
	}
	network, address, _ = strings.Cut(host, "://")
	if network == "unix" || network == "tcp" && !usesTLS {
		return network, address, nil
	}
	return "", "", cause.WithHint(errors.New("only a daemon with a Unix socket or plain TCP can be reached"), "set DOCKER_HOST to one; "+saveHint)
}

// contextHost returns the daemon of the current context, which Docker Desktop and rootless Docker set.
func contextHost() (host string, usesTLS bool, err error) {
	home, _ := os.UserHomeDir() // without one, there is no configuration
	dir := cmp.Or(os.Getenv("DOCKER_CONFIG"), filepath.Join(home, ".docker"))
	var configured struct{ CurrentContext string }
	_ = readJSON(filepath.Join(dir, "config.json"), &configured) // it is optional
	current := cmp.Or(os.Getenv("DOCKER_CONTEXT"), configured.CurrentContext, "default")
	if current == "default" {
		return defaultDaemon, false, nil
	}
	id := digestOf([]byte(current)).Hex
	var meta struct {
		Endpoints struct{ Docker struct{ Host string } }
	}
	err = readJSON(filepath.Join(dir, "contexts", "meta", id, "meta.json"), &meta)
	_, noKeys := os.Stat(filepath.Join(dir, "contexts", "tls", id))
	return meta.Endpoints.Docker.Host, noKeys == nil, err
}

func readJSON(file string, v any) error {
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, v)
}
