package rules

import (
	"fmt"
	"maps"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	codeBlock    = regexp.MustCompile("(?ms)^```.*?^```") // in code, f[int](x) is not a link
	markdownLink = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading      = regexp.MustCompile(`(?m)^#{1,6} +(.+)$`)
	punctuation  = regexp.MustCompile(`[^\pL\pN_ -]`)
)

// TestLinksResolve checks that the relative links in all documents point to existing files and headings.
func TestLinksResolve(t *testing.T) {
	anchorsOf := map[string]map[string]bool{}
	for _, name := range files(t, ".md") {
		anchorsOf[name] = anchors(read(t, name))
	}
	for _, name := range slices.Sorted(maps.Keys(anchorsOf)) {
		for _, m := range markdownLink.FindAllStringSubmatch(codeBlock.ReplaceAllString(read(t, name), ""), -1) {
			link, err := url.Parse(m[1])
			if err != nil {
				t.Errorf("%s: the link %s is malformed: %v", name, m[1], err)
				continue
			}
			if link.IsAbs() {
				continue
			}
			target := name
			if link.Path != "" {
				target = path.Join(path.Dir(name), link.Path)
			}
			if !exists(t, target) {
				t.Errorf("%s points to %s, which does not exist", name, m[1])
			} else if link.Fragment != "" && !anchorsOf[target][link.Fragment] {
				t.Errorf("%s points to %s, but %s has no such heading", name, m[1], target)
			}
		}
	}
}

// anchors returns the names that GitHub gives the headings of a page.
func anchors(page string) map[string]bool {
	found := map[string]bool{}
	for _, m := range heading.FindAllStringSubmatch(codeBlock.ReplaceAllString(page, ""), -1) {
		text := markdownLink.ReplaceAllString(strings.TrimSpace(m[1]), "")
		text = punctuation.ReplaceAllString(strings.ToLower(text), "")
		first := strings.ReplaceAll(text, " ", "-")
		name := first
		for n := 1; found[name]; n++ {
			name = fmt.Sprintf("%s-%d", first, n)
		}
		found[name] = true
	}
	return found
}

func TestAnchors(t *testing.T) {
	const page = "# A `job`'s files\n## 7. Sort, and [join](x.md)\n```sh\n# a comment\n```\n## Flags\n### Flags\n## --top_k\n"
	want := []string{"--top_k", "7-sort-and-join", "a-jobs-files", "flags", "flags-1"}
	if got := slices.Sorted(maps.Keys(anchors(page))); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestIndexesAreComplete checks that the README of each directory of pages links to all of them.
func TestIndexesAreComplete(t *testing.T) {
	for _, name := range files(t, ".md") {
		index := path.Join(path.Dir(name), "README.md")
		if !strings.HasPrefix(name, "docs/") || name == index || !exists(t, index) {
			continue
		}
		if !strings.Contains(read(t, index), "]("+path.Base(name)+")") {
			t.Errorf("%s does not link to %s", index, path.Base(name))
		}
	}
}

// TestDecisionsAreIndexed checks that the table at the top of the decisions links to each of them.
func TestDecisionsAreIndexed(t *testing.T) {
	const page = "docs/design/decisions.md"
	text := read(t, page)
	index, _, _ := strings.Cut(text, "\n## ")
	for anchor := range anchors(strings.TrimPrefix(text, index)) {
		if !strings.Contains(index, "(#"+anchor+")") {
			t.Errorf("the index of %s lacks #%s", page, anchor)
		}
	}
}
