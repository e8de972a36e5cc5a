package render

import (
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/protocol"
)

// How many ranks and links one line names.
const (
	maxRanksShown = 8
	maxLinksShown = 2
)

// RankLayout describes how a job's scripts run on several nodes, or returns "" if they do not.
func RankLayout(r protocol.Ranks) string {
	if r.Nodes == 0 {
		return ""
	}
	text := quantity.Count(r.Nodes, "node") + " on a private network"
	if r.HostNetwork {
		text = quantity.Count(r.Nodes, "node") + " on the machines' network"
	}
	if r.FirstOnly {
		text += "; the script runs on the first"
	}
	return text
}

// RankNodes returns the names of an attempt's nodes, by rank.
func RankNodes(a api.Attempt, names Names) []string {
	return Map(a.Ranks, func(r api.Rank) string { return names.Short(r.Node) })
}

// RankList names an attempt's nodes in one line, by rank.
func RankList(a api.Attempt, names Names) string {
	return quantity.JoinUpTo(RankNodes(a, names), ", ", maxRanksShown)
}

// RankLink describes a relayed or slow link.
func RankLink(l api.RankLink) string {
	text := fmt.Sprintf("the link between ranks %d and %d is ", l.From, l.To)
	if l.Relayed {
		text += "relayed"
	} else {
		text += "slow"
	}
	if l.RoundTrip > 0 {
		text += " (" + Duration(l.RoundTrip) + " round trip)"
	}
	return text
}

// SlowLinks describes an attempt's relayed and slow links in one line.
func SlowLinks(a api.Attempt) string {
	return quantity.JoinUpTo(Map(a.Links, RankLink), ", ", maxLinksShown)
}
