package api

import "time"

// Voters describes the nodes that hold the keys and locks of a region. All lists hold the names of nodes.
type Voters struct {
	// Nodes is empty until the region has voters.
	Nodes []string `json:"nodes"`
	// Needed lists the offline nodes for which the keys wait. It is empty while they work.
	Needed []string `json:"needed,omitempty"`
	// Critical lists the voters whose failure would stop the keys.
	Critical []string `json:"critical,omitempty"`
	// Awaited lists the members that delay the upgrade of the keys, because they are offline or run an earlier release.
	Awaited []string `json:"awaited,omitempty"`

	// Only a checkup sets the remaining fields.

	// Rivals lists several sets of voters that have each written keys without knowing of the others.
	Rivals [][]string `json:"-"`
	// Unsynced is the file with the keys that this node wrote while it missed the upgrade, if there is one.
	Unsynced string `json:"-"`
}

// KeyRecovery describes how the keys go on after a removal has left their voters without a quorum.
type KeyRecovery struct {
	// Done says that they work again, from the newest copy that is left.
	Done bool `json:"done"`
	// LastWrite is the time of the last write in that copy, and is zero if there was none. Later writes are lost.
	LastWrite time.Time `json:"last_write,omitzero"`
	// Needed lists the names of the offline members for which the recovery waits.
	Needed []string `json:"needed,omitempty"`
}
