package pythonenv

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/frontend/envplan"
)

// An environment that the user has made is sent as it is. In a task, "uv run", "poetry install" and their like
// change nothing, so the user must hear if they would here.

var (
	poetryChanges = regexp.MustCompile(`Package operations: (?:[1-9]\d* installs?|0 installs, [1-9])`)
	pdmChanges    = regexp.MustCompile(`Packages to (?:add|update)`)
	seededPackage = regexp.MustCompile(`^(pip|setuptools|wheel)-\d`)
)

// checkLock warns if an environment of the user's lacks what the project's lock asks for.
func (s *sender) checkLock(ctx context.Context, prefix string) {
	i := installer{project: s.project, prefix: prefix, selection: s.selection}
	uses := func(lock, program string) bool { return exists(filepath.Join(s.project, lock)) && isInstalled(program) }
	warn := func(lock string, command ...string) {
		s.warnf("the environment lacks what %s or %s asks for, and is sent as it is; run %s first",
			envplan.ProjectFile, lock, strings.Join(command, " "))
	}

	switch {
	case prefix == filepath.Join(s.project, envplan.PixiEnvironment):
		s.checkPixi(prefix)
	case !isVirtual(prefix):
	case uses(uvLock, "uv"):
		isOwn := prefix == filepath.Join(s.project, envplan.DefaultName)
		if isOwn && i.isOutdated(ctx, append([]string{"sync", "--check", "--inexact", "--no-dev"}, s.selection...)) {
			warn(uvLock, append([]string{"uv", "sync"}, s.selection...)...)
		}
	case uses("poetry.lock", "poetry"):
		i.variables = []string{"VIRTUAL_ENV=" + prefix}
		if i.wouldChange(ctx, poetryChanges, "poetry", append(i.poetryInstall(), "--no-root")) {
			warn("poetry.lock", append([]string{"poetry"}, i.poetryInstall()...)...)
		}
	case uses("pdm.lock", "pdm"):
		i.variables = pdmVariables(prefix)
		if i.wouldChange(ctx, pdmChanges, "pdm", append(i.pdmSync(), "--no-self")) {
			warn("pdm.lock", append([]string{"pdm"}, i.pdmSync()...)...)
		}
	}
}

func (s *sender) checkPixi(prefix string) {
	lock, lockErr := os.Stat(filepath.Join(s.project, envplan.PixiLock))
	installed, err := os.Stat(filepath.Join(prefix, "conda-meta", "pixi"))
	if lockErr == nil && err == nil && lock.ModTime().After(installed.ModTime()) {
		s.warnf("%s is newer than its environment, which is sent as it is; run pixi install first", envplan.PixiLock)
	}
	for _, name := range []string{"pixi.toml", envplan.ProjectFile} {
		var manifest map[string]any
		_ = envplan.ReadTOML(filepath.Join(s.project, name), &manifest) // a project has one of them, which pixi has read
		if hasActivation(manifest) {
			s.warnf("a task does not apply the activation in %s; pass its variables with --env", name)
		}
	}
}

// hasActivation searches nested tables too, because each feature and each target may have its own activation.
func hasActivation(table map[string]any) bool {
	for name, entry := range table {
		inner, isTable := entry.(map[string]any)
		if isTable && (name == "activation" || hasActivation(inner)) {
			return true
		}
	}
	return false
}

// isOutdated runs one of uv's checks.
func (i *installer) isOutdated(ctx context.Context, check []string) bool {
	const outdated = 1 // uv's status; 2 means that it could not tell
	failed, ok := errors.AsType[*exec.ExitError](i.command(ctx, "uv", append(check, "--offline")...).Run())
	return ok && failed.ExitCode() == outdated
}

// wouldChange reports whether the dry run of an installation announces changes.
func (i *installer) wouldChange(ctx context.Context, changes *regexp.Regexp, program string, args []string) bool {
	out, _ := i.command(ctx, program, append(args, "--dry-run")...).CombinedOutput() // a tool that fails cannot tell
	return changes.Match(out)
}

// poetryInstall returns the arguments with which Poetry installs the selection.
func (i *installer) poetryInstall() []string {
	return append([]string{"install"}, i.respelled("--extra=", "--extras=", "--group=", "--with=")...)
}

// pdmSync is like poetryInstall for PDM, whose extras are groups too.
func (i *installer) pdmSync() []string {
	return append([]string{"sync"}, i.respelled("--extra=", "--group=", "--all-extras", "--group=:all", "--all-groups", "--group=:all")...)
}

func (i *installer) respelled(pairs ...string) (flags []string) {
	for _, flag := range i.selection {
		flags = append(flags, strings.NewReplacer(pairs...).Replace(flag))
	}
	return flags
}

func pdmVariables(prefix string) []string {
	return []string{"PDM_PYTHON=" + filepath.Join(prefix, "bin", "python"), "PDM_CHECK_UPDATE=false"}
}

// hasPackages reports whether anything was installed into a virtual environment after it was made.
func hasPackages(prefix string) bool {
	found, _ := fs.Glob(os.DirFS(prefix), "lib/*/site-packages/*.dist-info") // the pattern is valid
	return prefix != "" && slices.ContainsFunc(found, func(info string) bool { return !seededPackage.MatchString(filepath.Base(info)) })
}
