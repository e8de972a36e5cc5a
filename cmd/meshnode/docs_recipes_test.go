package main_test

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const recipeIndex = "docs/recipes/README.md"

// recipePage is a page of docs/recipes. Its first line says when it runs and what it needs:
//
//	<!-- recipe: heavy; nat; needs java curl; downloads; workers --sandbox-network -->
//
// Only "light" or "heavy" is required.
type recipePage struct {
	path   string
	blocks []docBlock

	heavy       bool     // it runs in .ci/long instead of .ci/run
	nat         bool     // each worker is behind a NAT that defeats hole punching
	programs    []string // of the system
	downloads   bool     // CI has fetched what it installs; see downloadsVar
	workerFlags []string // in addition to --sandbox
}

func (p recipePage) name() string { return strings.TrimSuffix(path.Base(p.path), ".md") }

var recipeHeader = regexp.MustCompile(`\A<!-- recipe: (light|heavy)((?:; [^;\n]+)*) -->\n`)

func parseRecipe(text string) (recipePage, error) {
	var page recipePage
	header := recipeHeader.FindStringSubmatch(text)
	if header == nil {
		return page, errors.New("the first line must be <!-- recipe: light --> or <!-- recipe: heavy -->")
	}
	page.heavy = header[1] == "heavy"
	for _, clause := range strings.Split(header[2], "; ")[1:] {
		word, rest, _ := strings.Cut(clause, " ")
		switch {
		case clause == "nat":
			page.nat = true
		case clause == "downloads":
			page.downloads = true
		case word == "needs":
			page.programs = strings.Fields(rest)
		case word == "workers":
			page.workerFlags = strings.Fields(rest)
		default:
			return page, fmt.Errorf("the first line has the unknown clause %q", clause)
		}
	}
	var err error
	if page.blocks, err = parseDocBlocks(text); err != nil {
		return page, err
	}
	showsOutput := false
	for _, b := range page.blocks {
		if b.runs() && startsNode(b) {
			return page, fmt.Errorf("line %d: only the test may start nodes; skip the block and name an action", b.line)
		}
		if b.output != "" {
			showsOutput = true
		}
	}
	if !showsOutput {
		return page, errors.New("the page shows no output that the test could compare")
	}
	return page, nil
}

// recipePages returns all pages of docs/recipes but its index.
func recipePages(t *testing.T) []recipePage {
	t.Helper()
	texts := docPages(t, "recipes")
	delete(texts, "README.md")
	delete(texts, recipeIndex)
	var pages []recipePage
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		page, err := parseRecipe(texts[name])
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		page.path = name
		pages = append(pages, page)
	}
	return pages
}

func TestRecipesAreDeclaredAndListed(t *testing.T) {
	index := docPages(t, "recipes")[recipeIndex]
	for _, page := range recipePages(t) {
		if !strings.Contains(index, "]("+page.name()+".md)") {
			t.Errorf("%s has no link to %s", recipeIndex, page.path)
		}
	}
}

func TestParseRecipe(t *testing.T) {
	const body = "```sh\necho a\n```\n```text\na\n```\n"
	for text, valid := range map[string]bool{
		"<!-- recipe: light -->\n" + body:                                         true,
		"<!-- recipe: heavy; nat; needs a b; downloads; workers --x -->\n" + body: true,
		body:                                    false,
		"<!-- recipe: nat -->\n" + body:         false,
		"<!-- recipe: light; fast -->\n" + body: false,
		"<!-- recipe: light -->\n```sh\ntrue\n```\n":                  false,
		"<!-- recipe: light -->\n```sh\nmeshnode start\n```\n" + body: false,
	} {
		if _, err := parseRecipe(text); (err == nil) != valid {
			t.Errorf("%q: got error %v, want valid = %v", text, err, valid)
		}
	}
}
