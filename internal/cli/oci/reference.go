package oci

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
)

// The prefixes of references that name no registry, as in skopeo.
const (
	dockerArchive = "docker-archive"
	dockerDaemon  = "docker-daemon"
	ociLayout     = "oci"
	ociArchive    = "oci-archive"
)

// Forms lists the ways to name an image.
const Forms = "[REGISTRY/]NAME[:TAG|@DIGEST], docker-archive:FILE, oci:DIR, oci-archive:FILE or docker-daemon:NAME"

// Reference names an image.
type Reference struct {
	text      string
	transport string // "" for a registry
	rest      string // what follows the transport

	name      name.Reference // in a registry
	plainHTTP bool           // the user has asked for it
}

// String returns the reference as the user has written it. It contains no credentials.
func (r Reference) String() string { return r.text }

// Parse checks a reference. It makes no request.
func Parse(text string) (Reference, error) {
	r := Reference{text: strings.ToValidUTF8(text, "?")}
	switch prefix, rest, hasPrefix := strings.Cut(text, ":"); prefix {
	case dockerArchive, dockerDaemon, ociLayout, ociArchive:
		r.transport = prefix
		r.rest = strings.TrimPrefix(rest, "//") // as Apptainer accepts it
		if !hasPrefix || r.rest == "" {
			return r, fmt.Errorf("%s: must be followed by what it names", prefix)
		}
		if home, err := os.UserHomeDir(); err == nil && strings.HasPrefix(r.rest, "~/") { // no shell expands it after a colon
			r.rest = home + r.rest[1:]
		}
		return r, nil
	}
	if err := r.parseInRegistry(text); err != nil {
		return Reference{}, err
	}
	return r, nil
}

func (r *Reference) parseInRegistry(text string) (err error) {
	scheme, rest, hasScheme := strings.Cut(text, "://")
	if !hasScheme {
		scheme, rest = "docker", text
	}
	host, _, hasHost := strings.Cut(rest, "/")
	r.plainHTTP = scheme == "http"
	switch {
	case hasHost && strings.Contains(rest[:strings.LastIndex(rest, "/")], "@"): // every member could read it
		return errors.New("a reference must not contain a password; log in with docker login or podman login")
	case scheme != "docker" && scheme != "http" && scheme != "https":
		return fmt.Errorf("%s:// is not supported; name the image as %s", scheme, Forms)
	case looksLocal(rest):
		return fmt.Errorf("%s names a local file or directory; write docker-archive:FILE, oci-archive:FILE or oci:DIR "+
			"(Apptainer's .sif and Enroot's .sqsh files cannot run)", text)
	}
	var options []name.Option
	if r.plainHTTP || hasHost && isLoopback(hostname(host)) {
		options = append(options, name.Insecure)
	}
	if r.name, err = name.ParseReference(rest, options...); err != nil {
		return fmt.Errorf("%q is not of the form %s, with a name in lowercase", text, Forms)
	}
	if r.plainHTTP && r.name.Context().RegistryStr() != host {
		return errors.New("http:// must be followed by a registry, as in http://HOST:5000/NAME")
	}
	return nil
}

// looksLocal reports whether a reference was meant as a path. It must not be sent to a registry.
func looksLocal(text string) bool {
	for _, ending := range []string{".tar", ".tar.gz", ".tgz", ".sif", ".simg", ".sqsh", ".squashfs"} {
		if strings.HasSuffix(text, ending) && !strings.Contains(text, ":") {
			return true
		}
	}
	return strings.HasPrefix(text, "/") || strings.HasPrefix(text, ".") || strings.HasPrefix(text, "~")
}

// splitPath divides PATH[:NAME]. Both parts may contain colons, so the longest path that exists wins.
func splitPath(text string) (path, selected string) {
	for end := len(text); end > 0; end = strings.LastIndex(text[:end], ":") {
		if _, err := os.Stat(text[:end]); err == nil {
			return text[:end], strings.TrimPrefix(text[end:], ":")
		}
	}
	path, selected, _ = strings.Cut(text, ":")
	return path, selected
}
