package project

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"

	"github.com/meshnode/meshnode/internal/base/bom"
)

// Tools store credentials anywhere in a repository's directory and in its configuration. A project therefore sends
// only the entries and settings that this file lists, which are those that git needs to read the repository.

const (
	// GitDir is the directory of a repository, or a file that refers to it.
	GitDir = ".git"
	// maxGitText bounds a file that is rewritten in memory.
	maxGitText = 64 << 20
)

// gitRole says how an entry is sent.
type gitRole int

const (
	notInGit   gitRole = iota
	gitData            // unchanged
	gitConfig          // with only the known settings
	gitLog             // without the credentials in its URLs
	gitTable           // without its logs
	gitUnknown         // not at all
)

var (
	gitDataPath = regexp.MustCompile(`^((\w+_)?HEAD|index|sharedindex\.\w+|packed-refs|shallow|commondir|gitdir|description|lfs|annex)$|` +
		`^reftable(/tables\.list)?$|^(objects|refs|info|modules|worktrees|(lfs|annex)/objects)(/|$)`)
	gitTablePath = regexp.MustCompile(`^reftable/[^/]+\.(ref|log)$`)
	knownSetting = regexp.MustCompile(`^(core\.(repositoryformatversion|filemode|bare|logallrefupdates|worktree|ignorecase|symlinks|` +
		`precomposeunicode|autocrlf|eol|abbrev|quotepath|sparsecheckout(cone)?)|(extensions|index)\.\w+|user\.(name|email)|` +
		`remote\.(url|fetch|tagopt|promisor|partialclonefilter)|branch\.(remote|merge|rebase)|` +
		`submodule\.(url|active|branch|ignore)|lfs\.repositoryformatversion)$`)

	sectionStart = regexp.MustCompile(`^\[([\w-]+)(?:\.[\w.-]*|\s+"(?:[^"\\]|\\.)*")?\]`)
	// settingStart matches a setting up to its comment.
	settingStart = regexp.MustCompile(`^([\w-]+)(?:[^"#;\\]|\\.|"(?:[^"\\]|\\.)*")*`)
	continuation = strings.NewReplacer(`\\`, `\\`, "\\\n", "", "\\\r\n", "")

	// urlLogin matches any login with a password. Over HTTP, a token may also take the place of the user's name.
	urlLogin = regexp.MustCompile(`(?i)(https?://)[^/\s]*@|(://)[^/\s:]*:[^\s]*@`)
	urlQuery = regexp.MustCompile(`(://[^\s?"]*)\?[^\s"]*`)
)

// gitRoleOf classifies a local path by its place in the nearest repository, which may be that of a submodule.
func gitRoleOf(local string) gitRole {
	if !strings.Contains("/"+local, "/"+GitDir+"/") {
		return notInGit
	}
	local = path.Clean(local)
	dir := path.Dir(local)
	for ; !isRepository(dir); dir = path.Dir(dir) {
		if dir == path.Dir(dir) {
			return notInGit
		}
	}

	switch rest := strings.TrimPrefix(local, dir+"/"); {
	case rest == "config", rest == "config.worktree":
		return gitConfig
	case rest == "FETCH_HEAD", isBelow(rest, "logs"):
		return gitLog
	case gitTablePath.MatchString(rest):
		return gitTable
	case gitDataPath.MatchString(rest):
		return gitData
	}
	return gitUnknown
}

func isRepository(dir string) bool {
	if path.Base(dir) == GitDir {
		return true
	}
	has := func(name string) bool { return isPresent(dir + "/" + name) }
	isWorkTree := has("commondir") && has("gitdir")
	return isWorkTree || has("config") && has("objects")
}

func isPresent(local string) bool {
	_, err := os.Lstat(local)
	return err == nil
}

// InRepository reports whether a local path is inside the directory of a repository.
func InRepository(local string) bool { return gitRoleOf(local) != notInGit }

// IsKnownToGit reports whether a path in a repository is one that git needs. The others are never sent.
func IsKnownToGit(local string) bool { return gitRoleOf(local) != gitUnknown }

// Sanitize returns the text to send instead of a repository's file that may hold credentials, and the settings that
// it has dropped or changed. The text is nil for any other file.
func Sanitize(local string, info fs.FileInfo) (text *string, settings []string, err error) {
	role := gitRoleOf(local)
	if role != gitConfig && role != gitLog && role != gitTable {
		return nil, nil, nil
	}
	if info.Size() > maxGitText {
		return nil, nil, fmt.Errorf("%q is too large to be checked for credentials; run git gc, or list .git in %s", local, IgnoreFile)
	}
	content, err := os.ReadFile(local)
	if err != nil {
		return nil, nil, err
	}
	switch role {
	case gitTable:
		table, err := withoutLogs(content)
		if err != nil {
			return nil, nil, fmt.Errorf("%q cannot be checked for credentials, because %w; list .git in %s", local, err, IgnoreFile)
		}
		return new(string(table)), nil, nil
	case gitLog:
		return new(withoutLogins(string(content))), nil, nil
	}

	sanitized, settings := sanitizeConfig(bom.Decode(content))
	return &sanitized, settings, nil
}

func withoutLogins(text string) string {
	return urlQuery.ReplaceAllString(urlLogin.ReplaceAllString(text, "$1$2"), "$1")
}

// sanitizeConfig returns the known settings of a file in the format of git-config(1), and names those that it has
// dropped or changed. The names lack their subsections, which may be URLs.
//
// The parser of go-git 5 refuses files that git reads, such as one with [remote.origin] or a name in Latin-1. It also
// turns a key without a value, which means true, into an empty one, which means false.
func sanitizeConfig(text string) (sanitized string, changed []string) {
	var out strings.Builder
	var section, unwrittenHeader string
	for line := range strings.Lines(continuation.Replace(text)) {
		line = strings.TrimSpace(line)
		if header := sectionStart.FindStringSubmatch(line); header != nil {
			section = header[1]
			unwrittenHeader = withoutLogins(header[0]) + "\n"
			line = strings.TrimSpace(line[len(header[0]):])
		}
		setting := settingStart.FindStringSubmatch(line)
		if setting == nil {
			continue
		}

		name := strings.ToLower(section + "." + setting[1])
		kept := ""
		if knownSetting.MatchString(name) {
			kept = withoutLogins(setting[0])
			out.WriteString(unwrittenHeader + "\t" + kept + "\n")
			unwrittenHeader = ""
		}
		if kept != setting[0] {
			changed = append(changed, name)
		}
	}
	return out.String(), changed
}
