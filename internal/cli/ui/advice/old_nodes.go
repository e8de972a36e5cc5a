package advice

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// Earlier releases say why a job failed, waits or was refused only as text, and they may still be
// coordinators and workers. This file recovers the typed fields from their texts, so its strings must not
// follow later changes of wording. A text that it does not recognize costs the user only a hint.

var exitText = regexp.MustCompile(`ended with exit status (\d+)`)

// withCause fills in Cause and ExitStatus if the status has no cause.
func withCause(st api.JobStatus) api.JobStatus {
	if st.Cause != "" {
		return st
	}
	switch exit := exitText.FindStringSubmatch(st.Error); {
	case strings.HasPrefix(st.Waiting, "no live node"), strings.Contains(st.Waiting, "it is paused"):
		st.Cause = protocol.CauseNoNode
	case strings.HasPrefix(st.Error, "it did not start, because its dependency did not succeed"):
		st.Cause = protocol.CauseDependency
	case strings.Contains(st.Error, "unknown operation"), strings.Contains(st.Error, "invalid arguments for operation"):
		st.Cause = protocol.CauseOperation
	case exit != nil:
		st.Cause = protocol.CauseExit
		st.ExitStatus, _ = strconv.Atoi(exit[1]) // the pattern matches only digits
	}
	return st
}

var lackPhrases = map[string]protocol.Lack{
	"exec":               protocol.LackExec,
	"no network access":  protocol.LackNetwork,
	"function":           protocol.LackFunction,
	"the label":          protocol.LackLabel,
	"slots":              protocol.LackSlots,
	"of memory":          protocol.LackMemory,
	"GPU":                protocol.LackGPU,
	"the resource":       protocol.LackResource,
	"the required nodes": protocol.LackName,
	"(update it)":        protocol.LackOther,
	"the role work":      protocol.LackWorkRole,
}

// lacksInText returns what the nodes lack according to a refusal's text, in any order.
func lacksInText(text string) (lacks []protocol.Lack) {
	for phrase, lack := range lackPhrases {
		if strings.Contains(text, phrase) {
			lacks = append(lacks, lack)
		}
	}
	return lacks
}
