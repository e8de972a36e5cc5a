package envtree

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/meshnode/meshnode/internal/core/data/credfile"
	"github.com/meshnode/meshnode/internal/core/task/secret"
)

// Every member can read an environment that is sent. Its settings therefore follow the rule for a project's files.
// The files of its packages do not, because they include test keys and names such as credentials.json.

// isCredential reports whether an entry belongs to the environment's settings, and looks like a credential.
func (s *scanner) isCredential(name string) bool {
	top, _, isNested := strings.Cut(name, "/")
	holdsSettings := top == "etc" || top == "condarc.d" || strings.HasPrefix(top, ".")
	if isNested && !holdsSettings {
		return false
	}
	path := filepath.Join(s.real, name)
	info, err := os.Stat(path)
	return err == nil && credfile.Is(path, info)
}

// assignment matches NAME=VALUE in a shell script. It includes comments, because members can read those too.
var assignment = regexp.MustCompile(`(?:^|[\s;&#])([A-Za-z_]\w*)=("[^"]*"|'[^']*'|[^\s;]*)`)

// isActivationScript reports whether a shell runs a file when it enters or leaves the environment.
func isActivationScript(name string) bool {
	dir, base := filepath.Split(name)
	if dir == "bin/" {
		return strings.HasSuffix(base, "activate") // also hooks such as postactivate
	}
	return dir == "etc/conda/activate.d/" || dir == "etc/conda/deactivate.d/"
}

// withheldAssignment replaces an assignment of a credential. It sets another variable, so that one from --secret keeps
// its value.
const withheldAssignment = "_withheld_credential="

// withoutAssignedCredentials returns an activation script that sets no credentials.
func withoutAssignedCredentials(script string) string {
	return assignment.ReplaceAllStringFunc(script, func(text string) string {
		match := assignment.FindStringSubmatch(text)
		name, quoted := match[1], match[2]
		isComputed := strings.IndexAny(strings.TrimPrefix(quoted, `"`), "$`") == 0
		if isComputed || !secret.IsRedacted(name+"="+strings.Trim(quoted, `"'`)) {
			return text
		}
		return strings.TrimSuffix(text, name+"="+quoted) + withheldAssignment
	})
}

// isVariableList reports whether conda keeps variables in a file, as JSON.
func isVariableList(name string) bool {
	return name == "conda-meta/state" || filepath.Dir(name) == "etc/conda/env_vars.d"
}

// jsonVariable matches an entry of such a list.
var jsonVariable = regexp.MustCompile(`"(\w+)"\s*:\s*"((?:[^"\\]|\\.)*)"`)

// WithoutCondaCredentials returns one of conda's lists of variables, in which the credentials are marked as unset.
func WithoutCondaCredentials(list string) string {
	return jsonVariable.ReplaceAllStringFunc(list, func(text string) string {
		match := jsonVariable.FindStringSubmatch(text)
		if !secret.IsRedacted(match[1] + "=" + match[2]) {
			return text
		}
		return `"` + match[1] + `": "***unset***"`
	})
}

// isRecord reports whether an installer notes in a file where it got a package.
func isRecord(name string) bool {
	dir, base := filepath.Split(name)
	if dir == "conda-meta/" {
		return base == "history" || filepath.Ext(base) == ".json"
	}
	return base == "direct_url.json" && strings.HasSuffix(dir, ".dist-info/")
}

// cleanerOf returns the function that removes the credentials from a file that tools need, or nil for any other file.
func cleanerOf(name string) func(text string) string {
	switch {
	case isRecord(name):
		return credfile.WithoutURLCredentials
	case isActivationScript(name):
		return withoutAssignedCredentials
	case isVariableList(name):
		return WithoutCondaCredentials
	}
	return nil
}

// addCleaned adds a file without its credentials, if it has any.
func (s *scanner) addCleaned(name string, clean func(string) string) (isAdded bool, err error) {
	content, err := os.ReadFile(filepath.Join(s.real, name))
	if err != nil {
		return false, err
	}
	text := string(content)
	cleaned := clean(text)
	if cleaned == text {
		return false, nil
	}
	s.entries = append(s.entries, entry{name: name, text: cleaned})
	s.cleaned = append(s.cleaned, name)
	return true, nil
}
