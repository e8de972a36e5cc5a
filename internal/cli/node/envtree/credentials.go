package envtree

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/core/task/secret"
	"github.com/meshnode/meshnode/internal/frontend/project"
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
	return err == nil && project.IsCredential(path, info)
}

// maxScriptBytes bounds how much of an activation script is examined.
const maxScriptBytes = 1 << 20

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

// noteExposed notes the credentials that a script sets. The script is still sent, because commands may need it.
func (s *scanner) noteExposed(name string) {
	script, _ := disk.ReadHead(filepath.Join(s.real, name), maxScriptBytes) // sending reports a file that cannot be read
	for _, match := range assignment.FindAllStringSubmatch(string(script), -1) {
		variable := match[1]
		value := strings.Trim(match[2], `"'`)
		isComputed := strings.IndexAny(strings.TrimPrefix(match[2], `"`), "$`") == 0
		if value == "" || isComputed || !secret.IsCredential(variable+"="+value) {
			continue
		}
		if found := variable + " in " + name; !slices.Contains(s.exposed, found) {
			s.exposed = append(s.exposed, found)
		}
	}
}

// isRecord reports whether an installer notes in a file where it got a package.
func isRecord(name string) bool {
	dir, base := filepath.Split(name)
	if dir == "conda-meta/" {
		return base == "history" || filepath.Ext(base) == ".json"
	}
	return base == "direct_url.json" && strings.HasSuffix(dir, ".dist-info/")
}

// addCleaned adds a record without the credentials in its URLs, if it has any. Tools need the rest of it.
func (s *scanner) addCleaned(name string) (isAdded bool, err error) {
	content, err := os.ReadFile(filepath.Join(s.real, name))
	if err != nil {
		return false, err
	}
	text := string(content)
	cleaned := project.WithoutURLCredentials(text)
	if cleaned == text {
		return false, nil
	}
	s.entries = append(s.entries, entry{name: name, text: cleaned})
	s.cleaned = append(s.cleaned, name)
	return true, nil
}
