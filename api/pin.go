package api

import (
	"encoding/json"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Pin is a reason to keep a DAG.
type Pin struct {
	CID    protocol.CID `json:"cid"`
	Path   string       `json:"path,omitempty"` // the file in the shared tree, or "" for a user's pin
	Copies int          `json:"copies"`
	By     peer.ID      `json:"by"`
	At     time.Time    `json:"at,omitzero"`
	Until  time.Time    `json:"until,omitzero"` // when the pin expires; zero for never
	// Spread means that the pin keeps the DAG by segment.
	Spread bool `json:"spread,omitempty"`
	// Left marks a DAG that a release without pins left on the node By. It is kept without a pin.
	Left bool `json:"left,omitempty"`
	// Made marks such a DAG as an intermediate result of a job.
	Made bool `json:"made,omitempty"`
}

// PinOptions says how to keep content. The zero value keeps the default number of copies forever.
type PinOptions struct {
	Copies int
	Keep   time.Duration // the time until the pin expires
	// Spread places content of more than 1 MiB by segment, even if it would fit on one node.
	Spread bool
}

// Segments describes the copies of spread content on the live nodes.
type Segments struct {
	// Count is the number of distinct segments. It is 0 if a block that lists them is out of reach.
	Count int `json:"count"`
	// Copies is the number of nodes that hold the least replicated piece. The content is readable unless
	// it is 0, and survives the loss of one node fewer.
	Copies       int           `json:"copies"`
	CopiesWanted int           `json:"copies_wanted"`
	Missing      int           `json:"missing"` // segments that no live node has
	Holders      SegmentCounts `json:"holders"`
	// OnlyPortable reports that some piece is only on portable nodes, although a stationary one is live.
	OnlyPortable bool `json:"only_portable,omitempty"`
}

// SegmentCounts holds the number of segments on each node.
type SegmentCounts map[peer.ID]int

// MarshalJSON uses the text form of the IDs. Package json would write their bytes.
func (c SegmentCounts) MarshalJSON() ([]byte, error) {
	byText := make(map[string]int, len(c))
	for id, n := range c {
		byText[id.String()] = n
	}
	return json.Marshal(byText)
}

// Holder is a live node that has a file, a directory or a result.
type Holder struct {
	ID     peer.ID `json:"id"`
	Region string  `json:"region"`
	Whole  bool    `json:"whole"` // if false, the node has the root block but not all the rest
}

// Copying summarizes the files that were written on a node and are not yet replicated.
type Copying struct {
	Files int   `json:"files"` // distinct contents
	Bytes int64 `json:"bytes"`
}

// ImportedCAR is the result of importing a CAR file.
type ImportedCAR struct {
	Roots  []protocol.CID `json:"roots"` // in the order of the file's header
	Blocks int            `json:"blocks"`
	Bytes  int64          `json:"bytes"`  // the size of the file
	Copies int            `json:"copies"` // the lowest number of copies of any root
}
