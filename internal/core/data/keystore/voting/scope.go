package voting

import (
	"fmt"

	"github.com/meshnode/meshnode/protocol"
)

// MovedError reports that a voter was started in another region, where it would lose the keys that it holds.
type MovedError struct{ Scope string }

func (e *MovedError) Error() string { return fmt.Sprintf("this node is a voter of %s", e.Scope) }

// changeScope starts over in another mesh or region. The node gets a new seat, because it forgets its votes.
func (v *Voter) changeScope() error {
	s := &v.standing
	if !v.cfg.IsAlone {
		if s.Holds() && s.Written != (Write{}) {
			return &MovedError{s.Scope}
		}
		s.Copy, s.Written = nil, Write{}
		if err := DropRows(v.disk, protocol.Encode(s.State)); err != nil {
			return err
		}
	}
	s.State = State{Scope: v.cfg.Scope, Moves: s.Moves + 1, Boots: s.Boots}
	s.Self.Store++
	return nil
}

// DropRows removes all rows, and stores a state with each page of them.
func DropRows(disk Disk, state []byte) error {
	return EachPage(disk, func(rows []protocol.Row) error {
		for i := range rows {
			rows[i].Signed = protocol.Signed{}
		}
		return disk.Write(state, rows)
	})
}
