package shellcmd

import (
	"path"
	"slices"
	"strings"
)

// Choice says how the Returns of a command were chosen. Commands store its numbers.
type Choice uint8

// The choices.
const (
	Selected Choice = iota // the user has named them, or the job is of a kind that returns nothing
	Nothing                // the user wants nothing kept
	Whole                  // the command stands for a run on the user's disk, as in a project, so no write may be lost
	Unasked                // like Whole, but credentials and more than MaxUnasked bytes do not come back
)

// ExpectsAll reports whether the user expects every write of the command to come back.
func (c Choice) ExpectsAll() bool { return c == Whole || c == Unasked }

// MaxUnasked limits the changes that one command returns without --return.
const MaxUnasked = 1 << 30

// ReturnNone is the value of --return that keeps nothing.
const ReturnNone = "none"

// Named has the paths in a command's text that matter after it has started. All are valid UTF-8.
type Named struct {
	// Outputs are the files and directories that the command replaces or fills. Appends are the files that it extends,
	// as with >>. Both are names or patterns in the task's directory.
	Outputs []string      `cbor:"1,keyasint,omitempty"`
	Appends []string      `cbor:"2,keyasint,omitempty"`
	Foreign []ForeignPath `cbor:"3,keyasint,omitempty"`
	// Gathers are the patterns in the task's directory with which the command reads files that were not sent, as in "cat parts/*".
	Gathers []string `cbor:"4,keyasint,omitempty"`
}

// ForeignPath is a path that a command names, and that is the worker's, because it was not sent.
type ForeignPath struct {
	// Path is absolute, starts with HomePrefix, or starts at the working directory.
	Path string `cbor:"1,keyasint"`
	// Remedy is set if the submitter has the path and the command needs it. It says how to provide it.
	Remedy string `cbor:"2,keyasint,omitempty"`
	// Written means that the command certainly writes to the path.
	Written bool `cbor:"3,keyasint,omitempty"`
	// Dir is the nearest directory above Path that the submitter has, and Own identifies that. Own is nil if the
	// submitter has no place for the path.
	Dir string  `cbor:"4,keyasint,omitempty"`
	Own *Origin `cbor:"5,keyasint,omitempty"`
}

// IsOutput reports whether an entry of the task's directory is one of Outputs, or below one.
func (n *Named) IsOutput(name string) bool {
	return slices.ContainsFunc(n.Outputs, func(output string) bool {
		_, matches := ParseReturn("", output).Match(name)
		return matches
	})
}

// IsAppended reports whether a file of the task's directory is one of Appends.
func (n *Named) IsAppended(name string) bool {
	return slices.ContainsFunc(n.Appends, func(pattern string) bool {
		matches, _ := path.Match(pattern, name) // a malformed pattern is literal
		return matches || pattern == name
	})
}

// LeadsTo reports whether an entry of the task's directory is written by name, or is above one that is.
func (n *Named) LeadsTo(name string) bool {
	isBelow := func(written string) bool { return IsWithin(written, name) }
	isAbove := slices.ContainsFunc(n.Outputs, isBelow) || slices.ContainsFunc(n.Appends, isBelow)
	return isAbove || n.IsOutput(name) || n.IsAppended(name)
}

// IsLog reports whether an entry of the task's directory gets a copy of what the command prints.
func (e *Command) IsLog(name string) bool { return name == e.Stdout || name == e.Stderr }

// IsCacheName reports whether the last element of a name says that it is a cache, as .pytest_cache does.
func IsCacheName(name string) bool {
	base := path.Base(name)
	return base == "__pycache__" || strings.HasPrefix(base, ".") && strings.Contains(base, "cache")
}

// InCache reports whether IsCacheName holds for a slash-separated name or one of its parents.
func InCache(name string) bool { return slices.ContainsFunc(strings.Split(name, "/"), IsCacheName) }
