package api

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Value is a key with its value.
type Value struct {
	Key   string    `json:"key"`
	Value []byte    `json:"value"`
	At    time.Time `json:"at,omitzero"` // when it was written, by the writer's clock
	By    peer.ID   `json:"by,omitempty"`
	// Deleted is set in a watch if the key was deleted.
	Deleted bool `json:"deleted,omitempty"`
}
