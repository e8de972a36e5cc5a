package drawn

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/testkit/drawn/model"
	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
)

// knownFailure is a fault of the product that has yet to be fixed. In the file, it looks like this:
//
//	== NAME
//	# What goes wrong.
//	matches RULE|RULE TRAIT TRAIT|TRAIT
//	says TEXT
//	STORY
//
// It covers the failures of that rule which have all the traits, where | separates alternatives. The optional line
// with "says" also asks for a text in their detail. The story shows the fault, so that the entry cannot outlive it.
type knownFailure struct {
	name   string
	rules  []string
	traits [][]string
	text   string
	story  story.Story
}

func (k knownFailure) matches(f model.Failure) bool {
	for _, choices := range k.traits {
		if !slices.ContainsFunc(choices, func(trait string) bool { return slices.Contains(f.Traits, trait) }) {
			return false
		}
	}
	return slices.Contains(k.rules, string(f.Rule)) && strings.Contains(f.Detail, k.text)
}

type knownFailures []knownFailure

// nameOf returns the name of the entry that covers a failure, or "".
func (all knownFailures) nameOf(f model.Failure) string {
	for _, k := range all {
		if k.matches(f) {
			return k.name
		}
	}
	return ""
}

// parseKnown reads the file of known failures. It ignores what precedes the first.
func parseKnown(text string) (all knownFailures, err error) {
	text = strings.ReplaceAll(text, "\r\n", "\n")
	for _, entry := range strings.Split("\n"+text, "\n== ")[1:] {
		name, body, _ := strings.Cut(entry, "\n")
		k, err := parseEntry(body)
		if err != nil {
			return nil, fmt.Errorf("the known failure %s: %w", name, err)
		}
		k.name = name
		all = append(all, k)
	}
	return all, nil
}

func parseEntry(body string) (k knownFailure, err error) {
	_, rest, _ := strings.Cut("\n"+body, "\nmatches ")
	pattern, text, _ := strings.Cut(rest, "\n")
	fields := strings.Fields(pattern)
	if len(fields) < 2 {
		return k, errors.New("it needs a line with \"matches\", a rule, and at least one trait")
	}

	k.rules = strings.Split(fields[0], "|")
	for _, field := range fields[1:] {
		k.traits = append(k.traits, strings.Split(field, "|"))
	}
	if said, ok := strings.CutPrefix(text, "says "); ok {
		k.text, text, _ = strings.Cut(said, "\n")
	}
	k.story, err = parsePlayable(text)
	return k, err
}
