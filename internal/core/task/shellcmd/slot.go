package shellcmd

import (
	"errors"
	"strconv"
	"strings"
)

// SlotMark stands for the number of the command's job slot, which only its worker knows. It is
// replaced only at the offsets in Command.SlotAt, because an argument may contain the same text.
const SlotMark = "{%}"

// WithSlot returns the command as it runs in the job slot with the given number.
func (e *Command) WithSlot(number int) *Command {
	if len(e.SlotAt) == 0 {
		return e
	}
	var text strings.Builder
	from := 0
	for _, at := range e.SlotAt {
		text.WriteString(e.Command[from:at])
		text.WriteString(strconv.Itoa(number))
		from = at + len(SlotMark)
	}
	out := *e
	out.Command = text.String() + e.Command[from:]
	out.SlotAt = nil
	return &out
}

// checkSlots verifies that SlotAt lists marks in ascending order.
func (e *Command) checkSlots() error {
	from := 0
	for _, at := range e.SlotAt {
		if at < from || at > len(e.Command) || !strings.HasPrefix(e.Command[at:], SlotMark) {
			return errors.New("invalid offset of " + SlotMark)
		}
		from = at + len(SlotMark)
	}
	return nil
}
