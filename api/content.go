package api

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Added is the result of adding a file or directory.
type Added struct {
	CID    protocol.CID `json:"cid"`
	Bytes  int64        `json:"bytes"`
	Files  int          `json:"files"`
	Copies int          `json:"copies"` // nodes that hold every block
	// CopiesWanted is the target number of copies. Copies is lower while nodes are out of space.
	CopiesWanted int `json:"copies_wanted"`
	// Segments is set if the content was spread. It then needs no whole copies, and CopiesWanted is 0.
	Segments *Segments `json:"segments,omitempty"`
	// OnlyPortable reports that some of it is only on portable nodes, because the stationary ones are full.
	OnlyPortable bool `json:"only_portable,omitempty"`
	// LinksLeft counts the symbolic links that were skipped because they point outside the directory.
	LinksLeft int `json:"links_left,omitempty"`
	// Until is when the content is released automatically, if it was added for a limited time.
	Until time.Time `json:"until,omitzero"`
}

// StoredFile names the content of a file, and says whether it is placed by segment.
type StoredFile struct {
	CID    protocol.CID `json:"cid"`
	Spread bool         `json:"spread,omitempty"`
}

// FileRange is a part of a file that the same live nodes hold. It ends where the next one begins.
type FileRange struct {
	Offset  int64     `json:"offset"`
	Holders []peer.ID `json:"holders,omitempty"`
}
