package remote

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"regexp"
	"strings"

	"github.com/meshnode/meshnode/internal/base/bom"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/stream"
)

// sniffLength is how much of a response is searched for HTML.
const sniffLength = 16 << 10

var (
	pageType = regexp.MustCompile(`(?i)^(text/html|application/xhtml\+xml)`)
	pageName = regexp.MustCompile(`(?i)\.(x?html|htm)$`)
	// documentTag marks a page even after other text, such as a script's warnings.
	documentTag = regexp.MustCompile(`(?i)<(!doctype\s+html|html|head|body|form)[\s>]`)
	// firstTag starts a page that omits the optional tags.
	firstTag = regexp.MustCompile(`(?i)^<(!--|(a|b|base|br|center|div|font|h[1-6]|header|iframe|img|input|link|main|meta|nav|` +
		`noscript|p|pre|script|section|span|style|table|title|ul)[\s/>])`)
)

// refuseWebPage fails for a page that was not asked for by name. Servers answer with a login form, an error
// page or the index of a directory, and still report success. The type alone proves nothing, because it is the
// default of scripts that print data.
func (f *webFile) refuseWebPage(r *response, contentType string) error {
	if !pageType.MatchString(contentType) || pageName.MatchString(f.name) {
		return nil
	}
	buffered := bufio.NewReaderSize(r.body, sniffLength)
	head, err := buffered.Peek(sniffLength)
	if r.version.Compression == "gzip" {
		head = gunzipHead(head)
	}
	if isPage(head) {
		return cause.WithHint(errors.New("the server sent a web page instead of a file"), "use the address of the file itself; "+pipeHint)
	}
	if err != nil && err != io.EOF { // a resumed download would not be checked
		return errCutOff
	}
	r.body = stream.WithCloser(buffered, r.body)
	return nil
}

// gunzipHead returns the start of what the start of a gzip stream holds.
func gunzipHead(head []byte) []byte {
	r, err := gzip.NewReader(bytes.NewReader(head))
	if err != nil {
		return head
	}
	plain, _ := io.ReadAll(io.LimitReader(r, sniffLength)) // the stream is cut off
	return plain
}

// isPage reports whether the start of a response is HTML.
func isPage(head []byte) bool {
	// A page that is built from several files has the byte order mark of each.
	text := strings.TrimSpace(strings.TrimLeft(bom.Decode(head), "\ufeff"))

	// JSON and archives may contain pages.
	isData := strings.HasPrefix(text, "{") || strings.HasPrefix(text, "[") || strings.Contains(text, "\x00")
	return firstTag.MatchString(text) || !isData && documentTag.MatchString(text)
}
