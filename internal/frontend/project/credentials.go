package project

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/bom"
	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/core/task/secret"
)

// maxCredentialFile is the size above which a file counts as data, whatever its name.
const maxCredentialFile = 64 << 10

var (
	credentialDirs = []string{".ssh", ".aws", ".azure", ".gnupg", ".kube", ".secrets"}
	// copyMark matches what editors, file managers and people add to the name of a copy. Its group is the extension
	// that follows.
	copyMark = regexp.MustCompile(`^#|(?:[#~]|\.~\d+~| \((?:\d+|copy)\)|` +
		`[ ._-]+(?:copy|bak|backup|old|orig|save|sw[op]|local)[ ._\d-]*)+(\.[a-z]\w*)?$`)
	templateName = regexp.MustCompile(`[._-](example|sample|template|dist)(\.|$)`)
	// dotenvName matches variants of .env beyond those of IsSecretsFile. Plain --project sends them, with a warning.
	dotenvName = regexp.MustCompile(`^\.env([ _-][^.]*|\d*)$`)
	// credentialName matches the files whose names suffice.
	credentialName = regexp.MustCompile(`^([._]netrc|\.(pgpass|pypirc|htpasswd|s3cfg)|kaggle\.json|stored_tokens|` +
		`id_(rsa|dsa|ecdsa|ed25519)(_sk)?|.*\.(p12|pfx|ppk|keytab)|` +
		`(.*[._-])?(token|secrets?|credentials|password|api[_-]?key)(\.(txt|json|ya?ml|toml))?)$`)
	// suspectName matches those whose content decides.
	suspectName = regexp.MustCompile(`key|token|secret|credential|account|^id_|^(config|auth)\.json$|\.(pem|asc)$`)
	// settingsName matches files with lines of the form NAME=VALUE, any of which may be a credential.
	settingsName = regexp.MustCompile(`^(\.(envrc|gitconfig|lfsconfig)|\.?(npm|conda|mamba)rc|config|(pip|rclone)\.conf|` +
		`pip\.ini|\.?uv\.toml|.*\.env)$`)
	// channelToken matches the token in the URL of a conda channel. Its group is what precedes the token.
	channelToken = regexp.MustCompile(`(://[^/\s]+(?:/conda)?)/t/[\w-]{16,}`)
	// urlRest matches a URL without its scheme, also in JSON. It starts with a literal, which is fast to find.
	urlRest = regexp.MustCompile(`://[^\s"'\\]+`)
	// userInfo matches the login in such a match.
	userInfo = regexp.MustCompile(`^://[^/]*@`)
	// privateKey matches a PEM file, or a service account's JSON, but not source code that quotes a key.
	privateKey = regexp.MustCompile(`(?s)^(-----BEGIN |Bag Attributes|\{.*"private_key").*PRIVATE KEY( BLOCK)?-----`)
	// jsonLogin matches the files in which OAuth clients and container tools keep their logins.
	jsonLogin = regexp.MustCompile(`(?s)^\{.*"(client_secret|refresh_token|auths".*"(auth|identitytoken))"\s*:\s*"[^"$]`)
)

// IsCredential reports whether a local entry, or what it links to, looks like a password, a token or a key.
func IsCredential(local string, info fs.FileInfo) bool {
	if IsEvidentCredential(local, info) {
		return true
	}
	if _, err := os.Readlink(local); err == nil {
		return IsCredential(Physical(local), info)
	}
	mayBeKey := filepath.Ext(local) == "" || IsOwnerOnly(info)
	return mayBeKey && isSmallFile(info) && isKeyOrToken(smallText(local))
}

// IsEvidentCredential is like IsCredential, but reads a file only if its name gives a reason.
func IsEvidentCredential(local string, info fs.FileInfo) bool {
	name := strings.ToLower(filepath.Base(local))
	if isCredentialAs(name, local, info) {
		return true
	}
	original := copyMark.ReplaceAllString(name, "$1")
	return original != name && isCredentialAs(original, local, info)
}

// isCredentialAs applies the rules for a name in lower case to a local entry.
func isCredentialAs(name, local string, info fs.FileInfo) bool {
	switch {
	case info.IsDir():
		return slices.Contains(credentialDirs, name)
	case IsSecretsFile(name):
		return true
	case !isSmallFile(info):
		return false
	case credentialName.MatchString(name), dotenvName.MatchString(name) && !templateName.MatchString(name):
		return true
	case settingsName.MatchString(name), filepath.Base(filepath.Dir(local)) == "condarc.d":
		return slices.ContainsFunc(strings.Split(smallText(local), "\n"), setsCredential)
	case !suspectName.MatchString(name):
		return false
	}
	text := smallText(local)
	isLogin := jsonLogin.MatchString(text) && !templateName.MatchString(name)
	return isLogin || isKeyOrToken(text) || datadir.IsKey(local)
}

func isSmallFile(info fs.FileInfo) bool {
	return info.Mode().IsRegular() && info.Size() > 0 && info.Size() <= maxCredentialFile
}

// smallText returns the start of a file, decoded as its byte order mark says. Carriage returns become newlines.
func smallText(local string) string {
	head, _ := disk.ReadHead(local, maxCredentialFile) // sending the file reports the error
	return strings.TrimSpace(strings.ReplaceAll(bom.Decode(head), "\r", "\n"))
}

func isKeyOrToken(text string) bool {
	isOneWord := !strings.ContainsAny(text, " \n\x00")
	return privateKey.MatchString(text) || isOneWord && secret.IsCredential("="+text)
}

func setsCredential(line string) bool {
	hasLogin := secret.MayHoldLogin(line) || channelToken.MatchString(line)
	if hasLogin && !strings.Contains(line, "$") {
		return true
	}
	name, value, _ := strings.Cut(line, "=")
	value = strings.Trim(value, " \t\"'")
	isLiteral := value != "" && value[0] != '$'
	return isLiteral && secret.IsCredential(strings.TrimSpace(name)+"="+value)
}

// WithoutURLCredentials removes the logins and tokens from the URLs in an installer's record, and nothing else.
func WithoutURLCredentials(text string) string {
	return urlRest.ReplaceAllStringFunc(text, func(url string) string {
		if login := userInfo.FindString(url); login != "://git@" { // that is the user of every Git host
			url = userInfo.ReplaceAllString(url, "://")
		}
		url = channelToken.ReplaceAllString(url, "$1")
		if secret.IsCredential("=" + url) {
			url, _, _ = strings.Cut(url, "?")
		}
		return url
	})
}

// IsOwnerOnly reports whether only its owner can read an entry.
func IsOwnerOnly(info fs.FileInfo) bool { return info.Mode().Perm()&0o044 == 0 }

func isNodeDir(dir string) bool {
	return datadir.IsKey(filepath.Join(dir, datadir.Name, datadir.IdentityFile))
}

// MayHoldCredentials reports whether a local entry is a credential, or a repository that has not been sanitized.
func MayHoldCredentials(local string) bool {
	info, err := os.Stat(local)
	return err == nil && (filepath.Base(local) == GitDir || IsCredential(local, info))
}

// NeverSent returns a function that reports whether a project in the working directory omits a local entry
// in either mode. It is true only for the outermost such entries.
func NeverSent() (omits func(local string) bool, err error) {
	dir := Physical(".")
	if HoldsHome(dir) {
		return func(string) bool { return false }, nil
	}
	s, err := new(Listing).Select(dir, true, nil)
	if err != nil {
		return nil, err
	}
	return func(local string) bool { return s.Reasons[FromDir(dir, local)] != "" }, nil
}
