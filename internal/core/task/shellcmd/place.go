package shellcmd

import (
	"fmt"
	"path"
	"strings"
	"unicode/utf8"
)

// PlacesVar lists the paths of a command's places that its worker could provide, one on each line.
const PlacesVar = "MESHNODE_PLACES"

// HomePrefix starts a Place.Path below the home directory that the command has on its worker.
const HomePrefix = "~/"

const (
	// MaxPlaces limits the places of a command.
	MaxPlaces = 256
	// maxPlacePaths limits the total length of their paths, because one variable holds them all.
	maxPlacePaths = 64 << 10
)

// Place makes an entry of the task's directory appear at the path that it has for the submitter. A worker that
// cannot do that runs the command anyway, and adds a warning to its outcome.
//
// The first place of the working directory is where the command starts, and the last absolute one is its $PWD.
// They differ if the submitter got there through a symbolic link.
type Place struct {
	// Name is the entry, or "." for all of the task's directory. If it is "", the place is a new empty directory
	// whose contents are never returned.
	Name string `cbor:"1,keyasint,omitempty"`
	Path string `cbor:"2,keyasint"` // clean; absolute, or starting with HomePrefix
	// Own, if set, identifies the submitter's file at Path. A worker that shares it leaves it uncovered.
	// The command then starts in this place only if that holds an empty place or a mount.
	Own *Origin `cbor:"3,keyasint,omitempty"`
}

// Valid reports whether a command may have the place.
func (p Place) Valid() bool {
	rest, inHome := strings.CutPrefix(p.Path, HomePrefix)
	if !inHome {
		rest = strings.TrimPrefix(p.Path, "/")
	}
	isRooted := inHome || path.IsAbs(p.Path)
	validPath := p.Path == "/" || isRooted && Inside(rest)
	validName := p.Name == "." || emptyOrInside(p.Name)
	isText := utf8.ValidString(p.Name) && utf8.ValidString(p.Path) && !strings.Contains(p.Path, "\n")
	return validPath && validName && isText
}

// PlacesFit reports whether one command may have that many places.
func PlacesFit(places []Place) bool {
	size := 0
	for _, p := range places {
		size += len(p.Path)
	}
	return len(places) <= MaxPlaces && size <= maxPlacePaths
}

func (e *Command) checkPlaces() error {
	if !PlacesFit(e.Places) {
		return fmt.Errorf("%d paths are too many to appear as they do for the submitter; send the directories that hold them", len(e.Places))
	}
	for _, p := range e.Places {
		if !p.Valid() {
			return fmt.Errorf("invalid place %q for %q", p.Path, p.Name)
		}
	}
	return nil
}

// Below returns the part of a clean slash-separated path that follows dir, and whether the path is dir or is
// below it. For dir itself, that part is ".".
func Below(name, dir string) (rest string, ok bool) {
	switch {
	case name == dir:
		return ".", true
	case dir == ".":
		return name, true
	}
	return strings.CutPrefix(name, strings.TrimSuffix(dir, "/")+"/")
}
