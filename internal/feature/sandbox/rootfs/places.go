package rootfs

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// Place shows one of a command's own files or directories at another path.
type Place struct {
	Source   string // a local path without links, or "" for a new empty directory
	Path     string // absolute and clean
	ReadOnly bool
	// AliasOf, if set, is the Path of another place with this Source. The place is then a link to that one if it
	// can be, so that ".." means the same in both.
	AliasOf string
	// Own, if set, means that the command would work without the place. It then covers neither the file
	// that Own describes nor a directory that the node offers to commands.
	Own *shellcmd.Origin
	// Relative means that the command may name the place by a path that leaves Layout.Dir.
	Relative bool
	// Tree, if not 0, replaces Source with the layout's tree of that number; see Layout.AddTree.
	Tree int
}

// Layout lists the places of a command. The zero value has none.
type Layout struct {
	Root   *Root // nil means the machine's root directory
	Places []Place
	// Dir is the Path in which the command starts, with the further variables Env. If that place or a relative
	// one is missing, the command starts in its usual directory, from which all relative paths work.
	Dir string
	Env []string
	// Staging is a new directory on the node's disk, for mount points and for the empty places. The caller
	// removes it once the command's processes have exited.
	Staging string
	// Home is the command's home directory. No place may cover it.
	Home string
	// Needed lists what no place may cover, even in part.
	Needed []string

	trees []*os.File
}

// Placement is what became of a Layout. A place that is neither placed nor refused is the submitter's own file.
type Placement struct {
	Placed  []string // paths
	Covered []string // those among them with an origin, at which the node has other files
	Refused []Refusal
	Entered bool // the command starts in Layout.Dir
	// Scaffolds are the writable directories that only lead to places.
	Scaffolds []Scaffold
}

// Refusal says why a place is missing.
type Refusal struct {
	Path, Reason string
	ByRoot       bool // the cause is in the root directory, which may be an image
}

// Scaffold is a directory that exists only for one command.
type Scaffold struct {
	Path    string   // as the command sees it
	Local   string   // for a confined command, this is valid only in Box.Do
	Entries []string // sorted names, before the command started
}

// RefuseAll returns the placement of a layout for which no mount was made.
func (l *Layout) RefuseAll(reason string) (p Placement) {
	for _, place := range l.Places {
		if !place.Own.IsAt(place.Path) {
			p.Refused = append(p.Refused, Refusal{Path: place.Path, Reason: reason})
		}
	}
	return p
}

// canEnter reports whether all relative paths of the command work from l.Dir.
func (l *Layout) canEnter(p *Placement) bool {
	hasFiles := func(path string) bool { return slices.Contains(p.Placed, path) && !l.inTree(path) }
	isMissing := func(place Place) bool { return place.Relative && !hasFiles(place.Path) }
	return hasFiles(l.Dir) && !slices.ContainsFunc(l.Places, isMissing)
}

// Adjust changes the directory and the environment that a command has without places.
func (l *Layout) Adjust(p *Placement, dir *string, env *[]string) {
	if len(p.Placed) > 0 {
		*env = append(slices.Clip(*env), shellcmd.PlacesVar+"="+strings.Join(p.Placed, "\n"))
	}
	if p.Entered {
		*dir = l.Dir
		*env = slices.Concat(*env, l.Env)
	}
}

// Stray is an entry that a command has created in a scaffold, and that vanishes with it.
type Stray struct{ Path, Local string } // as in Scaffold

// Strays returns those of the command.
func (p *Placement) Strays() (strays []Stray) {
	for _, s := range p.Scaffolds {
		entries, _ := os.ReadDir(s.Local) // the command may have removed it
		for _, e := range entries {
			if _, known := slices.BinarySearch(s.Entries, e.Name()); !known {
				strays = append(strays, Stray{filepath.Join(s.Path, e.Name()), filepath.Join(s.Local, e.Name())})
			}
		}
	}
	return strays
}

// Root replaces the machine's programs and settings with an image. The command's writes to it vanish.
type Root struct {
	Image string   // the local directory, which stays as it is
	Home  string   // the user's home in the password database
	Dirs  []string // directories to create, if the image allows that
	// ReportsHome means that Home is in the image, and that the caller reports what the command leaves there.
	ReportsHome bool
	// Shared lists the absolute paths of the machine that a command without confinement gets too.
	Shared []string
	// Files maps paths to the local files that appear there, read-only.
	Files map[string]string
	// Libraries lists those of the paths that the image's dynamic linker should know.
	Libraries []string
}

// provider names the origin of the command's root directory in messages.
func (l *Layout) provider() string {
	if l.Root != nil {
		return "image"
	}
	return "node"
}
