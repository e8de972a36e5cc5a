package oci

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/cli/remote"
)

// manifestTypes is the header Accept of a request for a manifest.
const manifestTypes = string(types.OCIImageIndex + "," + types.OCIManifestSchema1 + "," +
	types.DockerManifestList + "," + types.DockerManifestSchema2)

// registry is the store of one repository. It connects when it is first needed.
type registry struct {
	ref  Reference
	base *http.Transport

	remote *remote.Client
	once   sync.Once
	server *remote.BlobServer
	err    error // of connecting
}

func openRegistry(ctx context.Context, ref Reference, o Options) (*Image, error) {
	r := &registry{ref: ref, base: o.Remote.Transport(), remote: o.Remote}
	documents := documentCache(o.CacheDir)
	root, err := r.root(ctx, documents)
	if err != nil {
		_ = r.Close() // never fails
		return nil, err
	}
	return fromStore(r, documents, root, r), nil
}

// Close implements io.Closer.
func (r *registry) Close() error {
	r.base.CloseIdleConnections()
	return nil
}

// root returns the manifest or index that the reference names.
func (r *registry) root(ctx context.Context, documents documentCache) ([]byte, error) {
	identifier := r.ref.name.Identifier()
	_, isPinned := r.ref.name.(name.Digest)
	claimed := identifier
	if !isPinned {
		claimed = r.digestOfTag(ctx, identifier)
	}
	digest, err := v1.NewHash(claimed)
	if data := documents.get(digest); err == nil && data != nil {
		return data, nil
	}
	data, err := r.readManifest(ctx, identifier)
	switch {
	case err != nil:
		return nil, err
	case isPinned && digestOf(data) != digest:
		return nil, fmt.Errorf("%w: the registry sent the manifest %s", ErrDigest, digestOf(data))
	}
	documents.put(data)
	return data, nil
}

// digestOfTag returns "" if the registry does not say. A request for the manifest then waits, or reports why.
func (r *registry) digestOfTag(ctx context.Context, tag string) string {
	server, err := r.connect(ctx)
	if err != nil {
		return ""
	}
	response, err := r.askManifest(ctx, server, http.MethodHead, tag)
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	return response.Header.Get("Docker-Content-Digest")
}

func (r *registry) manifest(ctx context.Context, d v1.Descriptor) (io.ReadCloser, error) {
	data, err := r.readManifest(ctx, d.Digest.String())
	if err != nil {
		return nil, err
	}
	return io.NopCloser(bytes.NewReader(data)), nil
}

func (r *registry) blob(ctx context.Context, d v1.Descriptor) (io.ReadCloser, error) {
	server, err := r.connect(ctx)
	if err != nil {
		return nil, err
	}
	return server.Blob(r.url("blobs", d.Digest.String()), d.Size).Open(ctx)
}

// readManifest downloads a manifest or an index. It outlasts a rate limit, a restart and a broken connection.
func (r *registry) readManifest(ctx context.Context, identifier string) ([]byte, error) {
	server, err := r.connect(ctx)
	if err != nil {
		return nil, err
	}
	var data []byte
	err = server.Retry(ctx, func() error {
		response, err := r.askManifest(ctx, server, http.MethodGet, identifier)
		if err != nil {
			return err
		}
		data, err = readDocument(response.Body)
		return remote.Classify(err, 0)
	})
	return data, err
}

// askManifest makes one request.
func (r *registry) askManifest(ctx context.Context, server *remote.BlobServer, method, identifier string) (*http.Response, error) {
	request := &http.Request{Method: method, URL: r.url("manifests", identifier), Header: http.Header{"Accept": {manifestTypes}}}
	response, err := server.Client().Do(request.WithContext(ctx))
	if err != nil {
		return nil, r.explain(err)
	}
	if err := transport.CheckError(response, http.StatusOK); err != nil {
		_ = response.Body.Close() // it is an error page
		return nil, r.explain(err)
	}
	return response, nil
}

// url returns the address of a manifest or a blob. The transport replaces the scheme with the one that works.
func (r *registry) url(kind, identifier string) *url.URL {
	repository := r.ref.name.Context()
	return &url.URL{Scheme: repository.Scheme(), Host: repository.RegistryStr(), Path: "/v2/" + repository.RepositoryStr() + "/" + kind + "/" + identifier}
}

func (r *registry) connect(ctx context.Context) (*remote.BlobServer, error) {
	r.once.Do(func() { r.server, r.err = r.logIn(ctx) })
	return r.server, r.err
}

// logIn finds the user's credentials, which go only to the registry and to the server of its tokens.
func (r *registry) logIn(ctx context.Context) (*remote.BlobServer, error) {
	repository := r.ref.name.Context()
	credentials, err := authn.Resolve(ctx, authn.DefaultKeychain, repository)
	if err != nil {
		return nil, cause.WithHint(fmt.Errorf("reading your credentials for %s: %w", repository.RegistryStr(), err),
			"check config.json in $DOCKER_CONFIG or ~/.docker, and that the credential helper that it names is in PATH")
	}
	guard := &tlsGuard{next: r.base, registry: hostname(repository.RegistryStr()), asked: r.ref.plainHTTP}
	scopes := []string{repository.Scope(transport.PullScope)}
	return r.remote.BlobServer(ctx, repository.RegistryStr(), guard, func(via http.RoundTripper) (http.RoundTripper, error) {
		via = transport.NewUserAgent(via, "meshnode/"+api.Version)
		via, err := transport.NewWithContext(ctx, repository.Registry, credentials, via, scopes)
		if err != nil {
			return nil, r.explain(err)
		}
		return redactor{via}, nil
	})
}

// explain redacts and classifies the error of a request, and adds the remedy.
func (r *registry) explain(err error) error {
	host := r.ref.name.Context().RegistryStr()
	status := 0
	if refusal, ok := errors.AsType[*transport.Error](err); ok {
		status = refusal.StatusCode
	}
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, speaksHTTP := errors.AsType[tls.RecordHeaderError](err)
	speaksHTTP = speaksHTTP || errors.Is(err, http.ErrSchemeMismatch)
	hint := "check the registry's name and this machine's network; or pull the image elsewhere, and pass docker-archive:FILE"
	switch {
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		hint = "check the image's name; if it is private, log in with: docker login " + shellword.Quote(host)
	case status == http.StatusNotFound:
		hint = "check the image's name and tag; for an image that only your Docker has, pass docker-daemon:NAME"
	case status == http.StatusTooManyRequests:
		hint = "try again later, or raise the registry's limit with: docker login " + shellword.Quote(host)
	case untrusted:
		hint = "name the certificate of the registry's authority in SSL_CERT_FILE"
	case speaksHTTP && !r.ref.plainHTTP:
		hint = "if the registry has no TLS, and you trust the network with your password, pass " + shellword.Quote("http://"+r.ref.name.Name())
	}
	return remote.Classify(cause.WithHint(redact(err), hint), status)
}

// tlsGuard refuses plain HTTP that the user has not chosen. The library would also use it for any private
// address, and so send a password over the local network.
type tlsGuard struct {
	next     http.RoundTripper
	registry string // without a port
	asked    bool
}

func (g *tlsGuard) RoundTrip(r *http.Request) (*http.Response, error) {
	host := r.URL.Hostname()
	staysLocal := isLoopback(g.registry) && isLoopback(host)
	isChosen := g.asked && strings.EqualFold(host, g.registry)
	if r.URL.Scheme == "https" || staysLocal || isChosen {
		return g.next.RoundTrip(r)
	}
	if r.Body != nil {
		_ = r.Body.Close() // as a RoundTripper must
	}
	return nil, remote.ErrPlainHTTP
}

func hostname(hostAndPort string) string { return (&url.URL{Host: hostAndPort}).Hostname() }

func isLoopback(host string) bool {
	address, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && address.IsLoopback()
}
