package api

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Attempt is one start of a script on all its nodes; see protocol.Ranks.
type Attempt struct {
	Task  string `json:"task"` // STAGE/INDEX
	Ranks []Rank `json:"ranks"`
	// Links lists only the connections between ranks that are relayed or slow.
	Links []RankLink `json:"links,omitempty"`
}

// Rank is the part of an attempt that runs on one node.
type Rank struct {
	Rank     int       `json:"rank"`
	Node     peer.ID   `json:"node"`
	NodeName string    `json:"node_name"`
	Host     string    `json:"host"` // the name under which the other ranks reach it; empty until it is known
	State    RankState `json:"state"`
}

// RankState is how far a rank has come.
type RankState string

// The states of a rank.
const (
	RankStarting    RankState = "starting" // it is fetching its files, or waiting for the other ranks to do so
	RankRunning     RankState = "running"
	RankEnded       RankState = "ended"
	RankUnreachable RankState = "unreachable" // its node has not responded
)

// RankLink is the connection between the nodes of two ranks.
type RankLink struct {
	From      int           `json:"from"`
	To        int           `json:"to"`
	Relayed   bool          `json:"relayed"`
	RoundTrip time.Duration `json:"round_trip_ns"` // 0 if it is unknown
}
