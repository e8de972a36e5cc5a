package credfile

import (
	"regexp"
	"strings"

	"github.com/meshnode/meshnode/internal/core/task/secret"
)

var (
	// channelToken matches the token in the URL of a conda channel. Its group is what precedes the token.
	channelToken = regexp.MustCompile(`(://[^/\s]+(?:/conda)?)/t/[\w-]{16,}`)
	// urlRest matches a URL without its scheme, also in JSON. It starts with a literal, which is fast to find.
	urlRest = regexp.MustCompile(`://[^\s"'\\]+`)
	// userInfo matches the login in such a match.
	userInfo = regexp.MustCompile(`^://[^/]*@`)
)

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
