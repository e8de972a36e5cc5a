// Package image defines how a job carries a container image. The packages below it unpack and cache
// images on workers. All functions are safe for concurrent use.
//
// The description of the image is in the field Args of each of the job's commands, and its layers
// are in the job's Content. Every release retains, copies and retries those fields, and includes
// them in the keys of memoized results. The job requires protocol.LabelImages, so only workers that
// know the description run it.
package image

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// MaxLayers limits the layers of one platform. Docker builds at most 127.
	MaxLayers = 256
	// MaxPlatforms limits the platforms of an image.
	MaxPlatforms = 4
	// MaxDescription limits an encoded description, which every node of the job keeps in memory.
	MaxDescription = 256 << 10
	// maxReference limits the name of an image, which may be a path.
	maxReference = 4096
)

var (
	digestPattern = regexp.MustCompile(`^sha256:[0-9a-f]{64}$`)
	archPattern   = regexp.MustCompile(`^[a-z0-9]{1,16}$`)
)

// Check returns an error if a description is malformed or exceeds a limit.
func Check(img *api.Image) error {
	switch {
	case img.Reference == "" || len(img.Reference) > maxReference:
		return fmt.Errorf("the name of an image must have 1 to %d bytes", maxReference)
	case !isText(img.Reference):
		return fmt.Errorf("the name %q of the image is not UTF-8", img.Reference)
	case !digestPattern.MatchString(img.Digest):
		return fmt.Errorf("the image %s has no SHA-256 digest", img.Reference)
	case len(img.Platforms) == 0 || len(img.Platforms) > MaxPlatforms:
		return fmt.Errorf("the image %s must have 1 to %d platforms, not %d", img.Reference, MaxPlatforms, len(img.Platforms))
	}
	for i := range img.Platforms {
		if err := checkPlatform(&img.Platforms[i]); err != nil {
			return fmt.Errorf("the image %s: %w", img.Reference, err)
		}
	}
	if size := len(protocol.Encode(img)); size > MaxDescription {
		return fmt.Errorf("the configuration of the image %s has %d bytes, but the limit is %d", img.Reference, size, MaxDescription)
	}
	return nil
}

func checkPlatform(p *api.ImagePlatform) error {
	texts := slices.Concat(p.Env, p.Entrypoint, p.Cmd, []string{p.WorkDir})
	switch {
	case !archPattern.MatchString(p.Arch):
		return fmt.Errorf("%q is not an architecture", p.Arch)
	case len(p.Layers) == 0 || len(p.Layers) > MaxLayers:
		return fmt.Errorf("it must have 1 to %d layers, not %d", MaxLayers, len(p.Layers))
	case !isText(strings.Join(texts, " ")):
		return errors.New("its configuration contains a NUL byte, or is not UTF-8")
	}
	for i, layer := range p.Layers {
		if layer.CID.Check() != nil || layer.Size < 0 || !digestPattern.MatchString(layer.DiffID) {
			return fmt.Errorf("layer %d needs a CID, a size and a SHA-256 diff ID", i+1)
		}
	}
	return nil
}

// isText reports whether both CBOR and a command line can hold s.
func isText(s string) bool { return utf8.ValidString(s) && !strings.Contains(s, "\x00") }

// Roots returns the distinct layers of all platforms.
func Roots(img *api.Image) []protocol.CID {
	var roots []protocol.CID
	for _, p := range img.Platforms {
		for _, layer := range p.Layers {
			if !slices.Contains(roots, layer.CID) {
				roots = append(roots, layer.CID)
			}
		}
	}
	return roots
}

// Platform returns the variant of an image for an architecture, or nil.
func Platform(img *api.Image, arch string) *api.ImagePlatform {
	at := slices.IndexFunc(img.Platforms, func(p api.ImagePlatform) bool { return p.Arch == arch })
	if at < 0 {
		return nil
	}
	return &img.Platforms[at]
}

// Attach makes the commands of a job run in an image, which must have passed Check.
//
// Labels cannot offer a choice, so only an image with one platform requires its architecture. A worker
// that has none of several platforms declines the job.
func Attach(m *protocol.Manifest, img *api.Image) {
	description := protocol.Encode(img)
	for i := range m.Stages {
		for _, p := range m.Stages[i].Programs() {
			if p.Kind == protocol.Exec {
				p.Args = description
			}
		}
	}
	m.Content = union(m.Content, Roots(img))
	m.Require.Labels = union(m.Require.Labels, []string{protocol.LabelImages})
	if len(img.Platforms) == 1 {
		m.Require.Labels = union(m.Require.Labels, []string{"arch=" + img.Platforms[0].Arch})
	}
}

// union returns a copy of list, followed by the elements of more that it lacks.
func union[T comparable](list, more []T) []T {
	list = slices.Clone(list)
	for _, element := range more {
		if !slices.Contains(list, element) {
			list = append(list, element)
		}
	}
	return list
}

// Of returns the image of a job, or nil if it has none. It fails if the description is malformed.
func Of(m *protocol.Manifest) (*api.Image, error) {
	for i := range m.Stages {
		for _, p := range m.Stages[i].Programs() {
			if p.Kind == protocol.Exec && len(p.Args) > 0 {
				return decode(p.Args)
			}
		}
	}
	return nil, nil
}

func decode(description []byte) (*api.Image, error) {
	if len(description) > MaxDescription {
		return nil, fmt.Errorf("the description of the job's image has %d bytes, but the limit is %d", len(description), MaxDescription)
	}
	img := &api.Image{}
	if err := protocol.Decode(description, img); err != nil {
		return nil, fmt.Errorf("reading the description of the job's image: %w", err)
	}
	if err := Check(img); err != nil {
		return nil, err
	}
	return img, nil
}

// HasOtherContent reports whether a job has content besides the layers of its image.
func HasOtherContent(m *protocol.Manifest) bool {
	if len(m.Content) == 0 {
		return false
	}
	img, _ := Of(m) // a task with a malformed image does not start
	if img == nil {
		return true
	}
	layers := Roots(img)
	return slices.ContainsFunc(m.Content, func(root protocol.CID) bool { return !slices.Contains(layers, root) })
}
