package webdav

import (
	"net/http"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
)

// exists reports whether info describes a resource. The zero FileInfo stands for a missing one.
func exists(info api.FileInfo) bool { return info.Kind != "" }

// etag returns the entity tag of a file, which is its quoted CID, or "" for anything else.
func etag(info api.FileInfo) string {
	if !info.CID.Defined() {
		return ""
	}
	return `"` + info.CID.String() + `"`
}

// hasPreconditions reports whether a request is conditional in the sense of RFC 9110.
func hasPreconditions(h http.Header) bool {
	return h.Get("If-Match") != "" || h.Get("If-None-Match") != "" || h.Get("If-Unmodified-Since") != ""
}

// preconditionsHold evaluates the conditional headers of a request that modifies a resource, in
// the order of RFC 9110, section 13.2.2.
func preconditionsHold(h http.Header, info api.FileInfo) bool {
	if tags := strings.Join(h.Values("If-Match"), ","); tags != "" {
		if !matchesAny(tags, info) {
			return false
		}
	} else if since, err := http.ParseTime(h.Get("If-Unmodified-Since")); err == nil {
		if info.ModTime.Truncate(time.Second).After(since) {
			return false
		}
	}
	// If-None-Match uses the weak comparison.
	tags := strings.Join(h.Values("If-None-Match"), ",")
	return !matchesAny(strings.ReplaceAll(tags, `W/"`, `"`), info)
}

// matchesAny reports whether a resource matches a comma-separated list of entity tags, or "*".
func matchesAny(tags string, info api.FileInfo) bool {
	for tag := range strings.SplitSeq(tags, ",") {
		tag = strings.TrimSpace(tag)
		if tag == "*" && exists(info) {
			return true
		}
		if tag != "" && tag == etag(info) {
			return true
		}
	}
	return false
}
