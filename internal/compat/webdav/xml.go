package webdav

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/meshnode/meshnode/internal/server/loopback"
)

const (
	davSpace  = "DAV:"
	xmlHeader = `<?xml version="1.0" encoding="UTF-8"?>`
)

// readXML decodes the body of a request into v. It returns false if the body is empty.
func readXML(r *request, v any) (bool, error) {
	body, err := io.ReadAll(r.Body)
	if err == nil && len(bytes.TrimSpace(body)) == 0 {
		return false, nil
	}
	if err == nil {
		err = checkXML(body)
	}
	if err == nil {
		err = xml.Unmarshal(body, v)
	}
	if err != nil {
		return false, loopback.Errorf(http.StatusBadRequest, "invalid request body: %v", err)
	}
	return true, nil
}

// checkXML rejects what xml.Unmarshal lets pass: syntax errors after the root element, prefixes
// that are bound to an empty namespace, and names such as x:1, which a response could not repeat.
func checkXML(body []byte) error {
	for d := xml.NewDecoder(bytes.NewReader(body)); ; {
		token, err := d.Token()
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		start, isStart := token.(xml.StartElement)
		if isStart && !isName(start.Name.Local) {
			return fmt.Errorf("%.40q is not a valid name for an element", start.Name.Local)
		}
		for _, attr := range start.Attr {
			if attr.Name.Space == "xmlns" && attr.Value == "" {
				return fmt.Errorf("the prefix %s has an empty namespace", attr.Name.Local)
			}
		}
	}
}

// isName reports whether an element without a prefix may have the given name.
func isName(local string) bool {
	_, err := xml.NewDecoder(strings.NewReader("<" + local + "/>")).Token()
	return err == nil && !strings.Contains(local, ":")
}

// propList is a DAV:prop element of a request.
type propList struct {
	Props []struct {
		XMLName xml.Name
		Text    string `xml:",chardata"`
	} `xml:",any"`
}

func escape(text string) string {
	var b strings.Builder
	_ = xml.EscapeText(&b, []byte(text)) // a strings.Builder does not fail
	return b.String()
}

// element formats an XML element. DAV elements get the prefix D, because the Windows client does
// not understand them in a default namespace.
func element(name xml.Name, inner string) string {
	if name.Space == davSpace {
		return dav(name.Local, inner)
	}
	return `<` + name.Local + ` xmlns="` + escape(name.Space) + `">` + inner + `</` + name.Local + `>`
}

// dav formats an element of the DAV namespace.
func dav(local string, inner ...string) string {
	return "<D:" + local + ">" + strings.Join(inner, "") + "</D:" + local + ">"
}

func href(name string, directory bool) string {
	if directory && name != "/" {
		name += "/"
	}
	return dav("href", escape((&url.URL{Path: name}).EscapedPath()))
}

// propstat formats properties that share a status. It returns "" for an empty list.
func propstat(status int, props []string) string {
	if len(props) == 0 {
		return ""
	}
	line := fmt.Sprintf("HTTP/1.1 %d %s", status, http.StatusText(status))
	return dav("propstat", dav("prop", props...), dav("status", line))
}

// writeXML sends a document whose root element is in the DAV namespace.
func writeXML(w http.ResponseWriter, status int, root string, inner ...string) error {
	w.Header().Set("Content-Type", "text/xml; charset=utf-8")
	w.WriteHeader(status)
	// Writes fail only if the client has gone.
	_, _ = io.WriteString(w, xmlHeader+`<D:`+root+` xmlns:D="DAV:">`)
	for _, part := range inner {
		_, _ = io.WriteString(w, part)
	}
	_, _ = io.WriteString(w, `</D:`+root+`>`)
	return nil
}
