package gitignore

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// gitStatus runs git status at the top of a repository, without changing the repository.
func gitStatus(top string, flags ...string) ([]byte, error) {
	status := exec.Command("git", "--no-optional-locks", "-c", "core.fsmonitor=false", "status", "--no-renames", "--ignore-submodules=all")
	status.Args = append(status.Args, flags...)
	status.Dir = top
	status.Env = slices.DeleteFunc(os.Environ(), namesRepository)
	status.Env = append(status.Env, "GIT_CEILING_DIRECTORIES="+filepath.Dir(top))
	return status.Output()
}

// namesRepository reports whether a variable would make git use another repository, as it does in a hook.
func namesRepository(variable string) bool {
	name, _, _ := strings.Cut(variable, "=")
	return name == "GIT_DIR" || name == "GIT_WORK_TREE" || name == "GIT_INDEX_FILE"
}

// Commit returns the commit that the repository of an absolute directory has checked out, and whether any files that
// Git does not ignore differ from it. It returns "" if the repository has no commit, or if git fails.
func Commit(dir string) (commit string, hasChanges bool) {
	top, inRepository := FindTop(dir)
	if !inRepository {
		return "", false
	}
	out, _ := gitStatus(top, "--porcelain=v2", "--branch", "--no-ahead-behind", "--untracked-files=normal")
	for line := range strings.Lines(string(out)) {
		if id, isCommit := strings.CutPrefix(line, "# branch.oid "); isCommit {
			commit = strings.TrimSpace(id)
		} else if !strings.HasPrefix(line, "#") {
			hasChanges = true
		}
	}
	if commit == "" || commit == "(initial)" {
		return "", false
	}
	return commit, hasChanges
}
