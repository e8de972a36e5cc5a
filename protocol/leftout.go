package protocol

import (
	"errors"
	"slices"
	"unicode/utf8"
)

const (
	// MaxOmissions limits the groups of a LeftOut.
	MaxOmissions = 16
	// MaxOmittedNames limits the names of one group.
	MaxOmittedNames = 32
)

// OmissionKind says what the names of an Omission are, and why they were not sent. Later releases may add kinds.
type OmissionKind string

// The kinds. Paths are absolute or start at the project, unless a comment says otherwise.
const (
	OmitIgnored     OmissionKind = "ignored"      // paths that Git ignores
	OmitHistory     OmissionKind = "history"      // the .git of repositories
	OmitExcluded    OmissionKind = "excluded"     // paths that .meshnodeignore lists
	OmitCredentials OmissionKind = "credentials"  // paths that look like credentials
	OmitOwnerOnly   OmissionKind = "owner-only"   // ignored paths that only their owner can read
	OmitNode        OmissionKind = "node"         // directories of nodes
	OmitEnvironment OmissionKind = "environment"  // environments other than the job's
	OmitOutside     OmissionKind = "outside"      // directories outside the project to which it refers
	OmitRepository  OmissionKind = "repository"   // the top of a repository that is above the project
	OmitGitSettings OmissionKind = "git-settings" // settings of Git, as SECTION.KEY
	OmitHome        OmissionKind = "home"         // caches and libraries, by their paths from the home

	OmitVariables           OmissionKind = "variables"            // ordinary variables
	OmitSearchPaths         OmissionKind = "search-paths"         // variables that list directories outside the project
	OmitUnsealed            OmissionKind = "unsealed"             // variables that an earlier release could not seal
	OmitCredentialVariables OmissionKind = "credential-variables" // variables that look like credentials
)

// Omission names things of one kind that the submitter has, and that a job was not given.
type Omission struct {
	Kind  OmissionKind `cbor:"1,keyasint" json:"kind"`
	Names []string     `cbor:"2,keyasint,omitempty" json:"names,omitempty"`
	// More counts those that Names has no room for.
	More int `cbor:"3,keyasint,omitempty" json:"more,omitempty"`
}

// LeftOut records what a project's job was not given. It has names, but no values or contents. It only explains
// failures, and never affects how a job runs.
type LeftOut []Omission

// With returns l and a further group, unless that has no names.
func (l LeftOut) With(kind OmissionKind, names []string) LeftOut {
	if len(names) == 0 {
		return l
	}
	return append(slices.Clip(l), Omission{Kind: kind, Names: names})
}

// Truncated returns as much of l as a manifest can hold, and counts the other names.
func (l LeftOut) Truncated() (fits LeftOut) {
	for _, o := range l[:min(len(l), MaxOmissions)] {
		names := slices.DeleteFunc(slices.Clone(o.Names), isUnrecordable)
		names = names[:min(len(names), MaxOmittedNames)]
		fits = append(fits, Omission{Kind: o.Kind, Names: names, More: o.More + len(o.Names) - len(names)})
	}
	return fits
}

func isUnrecordable(name string) bool { return len(name) > MaxName || !utf8.ValidString(name) }

func (l LeftOut) check() error {
	isMalformed := func(o Omission) bool {
		hasBadText := isUnrecordable(string(o.Kind)) || slices.ContainsFunc(o.Names, isUnrecordable)
		return hasBadText || len(o.Names) > MaxOmittedNames || o.More < 0
	}
	if len(l) > MaxOmissions || slices.ContainsFunc(l, isMalformed) {
		return errors.New("the list of omissions exceeds its limits")
	}
	return nil
}
