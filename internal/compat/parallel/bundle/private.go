package bundle

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/meshnode/meshnode/internal/frontend/project"
)

// privateKind is a kind of entry that a directory often holds and that its owner rarely means to send. Its
// value says what the entry is, and what to do about it.
type privateKind string

const (
	secretsFile   privateKind = "which often holds secrets; leave it out with --project, and pass secrets with --secret"
	namedSecrets  privateKind = "which often holds secrets, and is sent because it was named; pass secrets with --secret"
	linkedSecrets privateKind = "a link to a file that often holds secrets; pass secrets with --secret"
	credentials   privateKind = "which looks like a credential; --project=all leaves those out, and --secret passes secrets"
	ownerOnly     privateKind = "which only its owner can read here; if it is private, name only the other files"
	gitHistory    privateKind = "which holds the history of a repository; leave it out with --project"
	environment   privateKind = "an environment that will not work as a plain copy; send it with --project or --python-env instead"
)

// maxPrivateWarnings bounds the warnings about each kind.
const maxPrivateWarnings = 5

// privateKindOf returns the kind of a local entry, or "" for an ordinary one.
func privateKindOf(local string, info fs.FileInfo) privateKind {
	switch name := filepath.Base(local); {
	case name == ".git":
		return gitHistory
	case info.IsDir() && project.IsEnvironment(local):
		return environment
	case !info.IsDir() && project.IsSecretsFile(name):
		return secretsFile
	}
	return ""
}

// warningFor returns the kind of warning that an entry deserves when it is sent, or "". A user who names a private
// entry means it, but a named environment still fails to work, and a project promises to leave secrets out.
func (l *listing) warningFor(e entry, isNamed bool) privateKind {
	if e.inProject && l.project.All { // the scan has decided
		return ""
	}
	switch kind := privateKindOf(e.local, e.info); {
	case kind == secretsFile && l.project != nil && e.link == "":
		return namedSecrets
	case kind == secretsFile && l.project != nil:
		return ""
	case kind == environment, kind != "" && !isNamed:
		return kind
	case e.link != "", isNamed && l.project == nil, project.InRepository(e.local):
		return ""
	}

	switch isCredential := project.IsEvidentCredential(e.local, e.info); {
	case isCredential && isNamed:
		return namedSecrets
	case isCredential:
		return credentials
	case !isNamed && !e.inProject && isSingledOut(e):
		return ownerOnly
	}
	return ""
}

// isSingledOut reports whether only its owner can read a file, unlike its directory. With a strict umask, a mode
// says nothing. Neither does that of a program, because chmod 700 is a common way to make one executable.
func isSingledOut(e entry) bool {
	isProgram := e.info.Mode()&0o100 != 0
	if e.info.IsDir() || isProgram || !project.IsOwnerOnly(e.info) {
		return false
	}
	parent, err := os.Stat(filepath.Dir(e.local))
	return err == nil && !project.IsOwnerOnly(parent)
}

// warnPrivate warns about an entry that is sent.
func (b *Bundle) warnPrivate(local string, kind privateKind) {
	local = filepath.Clean(local)
	if slices.Contains(b.private[kind], local) || len(b.private[kind]) == maxPrivateWarnings {
		return
	}
	b.private[kind] = append(b.private[kind], local)
	b.warn(fmt.Sprintf("every member of the mesh can read the files that are sent, including %q, %s", local, kind))
}
