package envtree

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/meshnode/meshnode/internal/frontend/parallel/bundle"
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
	return err == nil && bundle.IsCredential(path, info)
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
	cleaned := bundle.WithoutURLCredentials(text)
	if cleaned == text {
		return false, nil
	}
	s.entries = append(s.entries, entry{name: name, text: cleaned})
	s.cleaned = append(s.cleaned, name)
	return true, nil
}
