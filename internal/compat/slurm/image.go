package slurm

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/meshnode/meshnode/internal/frontend/script"
)

// The options that name an image.
const (
	pyxisImage   = "container-image"
	shifterImage = "image"
)

var (
	// bareRegistryMark matches the # in Pyxis's REGISTRY#NAME, which would otherwise start a comment.
	bareRegistryMark = regexp.MustCompile(`(--container-image[=\s]+[^\s#"']+)#([^\s"']+)`)
	// stepInContainer matches a line on which srun is asked for a container.
	stepInContainer = regexp.MustCompile(`(?m)^[^#\n]*\bsrun(?:[ \t]+(?:-\S+|\d+|\\\n))*[ \t]+--(?:container|image\b)`)
)

// ImageOf returns the image that a script's directives or the given options ask for, in the syntax of --image,
// and the option as it was written. Both are "" without such an option. The reference may be malformed.
func ImageOf(o *script.Options, given []Option) (reference, option string, err error) {
	var directives []directive
	if len(o.Words) > 0 && !o.IsCommand {
		text, _ := readText(o) // Translate reports the error
		directives, _ = parse(text)
	}
	for _, d := range append(directives, overrides(given)...) {
		switch d.name {
		case pyxisImage:
			option = d.String()
			reference, err = fromPyxis(d.value)
		case shifterImage:
			option = d.String()
			reference, err = fromShifter(d.value), nil
		}
	}
	return reference, option, err
}

// fromPyxis converts [docker://][REGISTRY#]NAME and dockerd://NAME.
func fromPyxis(value string) (string, error) {
	if name, inDaemon := strings.CutPrefix(value, "dockerd://"); inDaemon {
		return "docker-daemon:" + name, nil
	}
	registry, name, hasRegistry := strings.Cut(value, "#")
	if !hasRegistry {
		return value, nil
	}
	registry = strings.TrimSuffix(strings.TrimPrefix(registry, "docker://"), `\`)
	if !strings.ContainsAny(registry, ".:") && registry != "localhost" { // it would be a user of Docker Hub
		return "", fmt.Errorf("the registry %q needs its domain or its port", registry)
	}
	return registry + "/" + name, nil
}

// fromShifter converts [docker:]NAME.
func fromShifter(value string) string {
	return strings.TrimPrefix(strings.TrimPrefix(value, "docker://"), "docker:")
}
