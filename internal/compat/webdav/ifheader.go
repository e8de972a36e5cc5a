package webdav

import (
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/server/loopback"
)

// ifList is one parenthesized list of the If header (RFC 4918, section 10.4). A list holds if all
// of its conditions do, and the header holds if any list does.
type ifList struct {
	resource   string // path that the list is tagged with, or ""
	conditions []condition
}

// condition names either a lock token or an entity tag.
type condition struct {
	not         bool
	token, etag string
}

var errIfHeader = loopback.Errorf(http.StatusBadRequest, "the If header is malformed")

// maxIfLists limits the lists of an If header, each of which may cost a lookup.
const maxIfLists = 256

func parseIf(text string) ([]ifList, error) {
	var lists []ifList
	resource := ""
	for text = strings.TrimSpace(text); text != ""; text = strings.TrimSpace(text) {
		if tag, rest, ok := enclosed(text, "<", ">"); ok {
			u, err := url.Parse(tag)
			if err != nil || !strings.HasPrefix(strings.TrimSpace(rest), "(") {
				return nil, errIfHeader
			}
			resource, text = path.Join("/", u.Path), rest
			continue
		}
		conditions, rest, ok := parseConditions(text)
		if !ok || len(lists) == maxIfLists {
			return nil, errIfHeader
		}
		lists, text = append(lists, ifList{resource, conditions}), rest
	}
	return lists, nil
}

// parseConditions parses the parenthesized list at the start of text.
func parseConditions(text string) (conditions []condition, rest string, ok bool) {
	rest, ok = strings.CutPrefix(text, "(")
	for ok {
		rest = strings.TrimSpace(rest)
		if after, end := strings.CutPrefix(rest, ")"); end {
			return conditions, after, len(conditions) > 0
		}
		var c condition
		if len(rest) > 3 && strings.EqualFold(rest[:3], "not") {
			c.not, rest = true, strings.TrimSpace(rest[3:])
		}
		if c.token, rest, ok = enclosed(rest, "<", ">"); !ok {
			c.etag, rest, ok = enclosed(rest, "[", "]")
		}
		conditions = append(conditions, c)
	}
	return nil, "", false
}

// enclosed cuts a non-empty delimited string off the start of text. On failure, rest is text.
func enclosed(text, opening, closing string) (inner, rest string, ok bool) {
	after, opened := strings.CutPrefix(text, opening)
	inner, rest, closed := strings.Cut(after, closing)
	if !opened || !closed || inner == "" {
		return "", text, false
	}
	return inner, rest, true
}

// ifNamesETag reports whether the If header makes a request depend on the content of a file.
func ifNamesETag(header http.Header) bool {
	lists, _ := parseIf(header.Get("If")) // checkIf has rejected a malformed header
	return slices.ContainsFunc(lists, func(l ifList) bool {
		return slices.ContainsFunc(l.conditions, func(c condition) bool { return c.etag != "" })
	})
}

// checkIf evaluates the If header of a request and records the lock tokens that it submits.
func (h *handler) checkIf(r *request) error {
	lists, err := parseIf(r.Header.Get("If"))
	if err != nil || len(lists) == 0 {
		return err
	}
	holds := false
	for _, list := range lists {
		for _, c := range list.conditions {
			if c.token != "" {
				r.tokens = append(r.tokens, c.token)
			}
		}
		if !holds {
			if holds, err = h.listHolds(r, list); err != nil {
				return err
			}
		}
	}
	if !holds {
		return errPrecondition
	}
	return nil
}

// listHolds evaluates one list. In an untagged list, a token may belong to any resource that the
// request affects, because clients send the token of a MOVE's destination that way.
func (h *handler) listHolds(r *request, list ifList) (holds bool, err error) {
	var info api.FileInfo
	var affected []string
	if list.resource == "" {
		info, affected = r.info, []string{r.name, path.Dir(r.name)}
		if to, err := destination(r.Request); err == nil {
			affected = append(affected, to, path.Dir(to))
		}
	} else {
		affected = []string{list.resource}
		if info, err = h.find(r.Context(), list.resource); err != nil {
			return false, err
		}
	}
	for _, c := range list.conditions {
		matches := c.etag != "" && c.etag == etag(info) || h.locks.tokenCovers(c.token, affected)
		if matches == c.not {
			return false, nil
		}
	}
	return true, nil
}
