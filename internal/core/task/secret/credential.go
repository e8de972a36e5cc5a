package secret

import (
	"regexp"
	"strings"
)

// minRedacted is the length from which the value of a variable is redacted. Shorter ones, as in
// USE_AUTH=false, would match ordinary output.
const minRedacted = 6

var (
	credentialName = regexp.MustCompile(`(?i)(TOKEN|SECRET|PASSWORD|PASSWD|PASSPHRASE|CREDENTIALS?|(API|ACCESS|PRIVATE)_?KEY)(_|\d*$)|` +
		`(^|_)(KEY|PASS|PW|AUTH|AUTHORIZATION|BEARER|COOKIE|JWT|PAT|DSN|WEBHOOK(_URL)?|CONNECTION_STRING)_?\d*$|_PWD$|` +
		// Without a separator, only a prefix tells a password from BYPASS or LOWPASS.
		`(SSH|DB|PG|SQL|REDIS|MONGO|FTP|SMTP|MAIL|LDAP|VNC|PROXY|ADMIN|ROOT|USER|KEY|STORE)(PASS|PWD?)_?\d*$|` +
		`^(BW_SESSION$|OP_SESSION_)|(^|_)(DB|PG|SQL|SMTP|LDAP|ADMIN|ROOT)_PASS_`)
	// suggestiveName matches the names that a credential might have, although many settings have them too.
	suggestiveName = regexp.MustCompile(`(?i)(^|_)(PASS[A-Z]*|PWD?|PIN|KEYS?|SECRETS?|AUTH|LOGIN|SESSION|CRED[A-Z]*|OTP|CODE|ACCOUNT)(_|\d*$)`)
	// randomValue matches a long word in hexadecimal or base64. Under a suggestive name, it is a key if it has a digit.
	randomValue = regexp.MustCompile(`^[A-Za-z0-9+][A-Za-z0-9+/]{23,}=*$`)
	// locationName matches a variable that only says where a credential is.
	locationName = regexp.MustCompile(`(?i)_(FILE|PATH|DIR)$`)
	// credentialValue matches private keys and the tokens of common services, under any name.
	credentialValue = regexp.MustCompile(`PRIVATE KEY-----|^(hf_|gh[pousr]_|github_pat_|glpat-|sk-|[sr]k_(live|test)_|AIza|npm_|pypi-|xox[abp]-|AKIA|eyJ)[\w.-]{16,}$|` +
		`^Bearer \S|^[\w.-]+:\S+@(tcp|unix)\(|://hooks\.|/api/webhooks/`) // a DSN of MySQL, and the URLs of webhooks
	// embeddedPassword matches the password in a URL or a connection string.
	embeddedPassword = regexp.MustCompile(`(?i)://[^/@:\s]*:([^/\s]+)@|\b(?:password|pwd|token|secret|api_?key|sig)=([^&;\s]+)`)
	// keyWord matches the words that programs also use for other things than credentials, as in SORT_KEY and pad_token.
	keyWord = regexp.MustCompile(`(?i)(KEY|TOKEN|AUTH|DSN|_PAT)\d*(_|$)`)
	// longWord matches a value that is long enough for a key.
	longWord = regexp.MustCompile(`[\w+/=.:-]{16}`)
	// keyInURL matches a URL whose user or query may be a key.
	keyInURL = regexp.MustCompile(`(?i)://[^/\s]*@|[?&;]\w*(key|token)=`)
	// httpLogin matches a header that authorizes a request, and a URL whose user may be a token.
	httpLogin = regexp.MustCompile(`(?i)authorization[:=]|https?://[^/\s]+@`)
)

// MayHoldLogin reports whether a string may authorize an HTTP request. It also accepts a harmless user name in a URL.
func MayHoldLogin(text string) bool { return httpLogin.MatchString(text) }

// IsCredential reports whether NAME=VALUE looks like a password, a token or a key.
func IsCredential(pair string) bool {
	name, value, _ := strings.Cut(pair, "=")
	isKey := suggestiveName.MatchString(name) && randomValue.MatchString(value) && strings.ContainsAny(value, "0123456789")
	if (isKey || credentialName.MatchString(name)) && !locationName.MatchString(name) {
		return true
	}
	return credentialValue.MatchString(value) || embeddedPassword.MatchString(value)
}

// SuggestsCredential reports whether a variable's name alone is a reason not to send it unasked.
func SuggestsCredential(name string) bool { return suggestiveName.MatchString(name) }

// MayHoldCredential is like IsCredential, but errs on the safe side. It includes Git's configuration, whose variables
// work only together.
func MayHoldCredential(pair string) bool {
	name, value, _ := strings.Cut(pair, "=")
	return IsCredential(pair) || strings.HasPrefix(name, "GIT_CONFIG") || MayHoldLogin(value)
}

// IsCredentialInCode is like MayHoldCredential for the attribute of a program's module. Under a name such as SORT_KEY, only
// the length of the value decides.
func IsCredentialInCode(pair string) bool {
	name, value, _ := strings.Cut(pair, "=")
	if keyWord.MatchString(name) && longWord.MatchString(value) {
		return true
	}
	name = keyWord.ReplaceAllString(name, "")
	return MayHoldCredential(name+"="+value) || keyInURL.MatchString(value)
}

// IsRedacted reports whether NAME=VALUE looks like a credential or a login, and is long enough to be one.
func IsRedacted(pair string) bool {
	_, value, _ := strings.Cut(pair, "=")
	return len(value) >= minRedacted && (IsCredential(pair) || MayHoldLogin(value))
}

// redactedParts returns the parts of NAME=VALUE that logs must not show.
func redactedParts(pair string) (parts []string) {
	if !IsRedacted(pair) {
		return nil
	}
	_, value, _ := strings.Cut(pair, "=")
	for _, m := range embeddedPassword.FindAllStringSubmatch(value, -1) {
		if password := m[1] + m[2]; len(password) >= minRedacted {
			parts = append(parts, password)
		}
	}
	return append(parts, value)
}
