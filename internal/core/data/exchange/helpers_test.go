package exchange

import (
	"io"

	"github.com/meshnode/meshnode/protocol"
)

// sendBlock sends a block, whether or not it matches its CID.
func sendBlock(s io.Writer, c protocol.CID, data []byte) {
	_ = writeBlock(s, readResult{cid: c, data: data, here: true})
}
