package parallel

import (
	"errors"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// errSlot is returned for {%} in a template that the caller renders.
var errSlot = errors.New("{%} works only in the command, because the job slot is not known until the command starts; {#} is the number of the command")

// Parse parses a string with replacement strings, other than the command itself.
func Parse(text string, syntax Syntax) (*Template, error) {
	t, err := parse(text, syntax)
	if err == nil && t.has(slot) {
		return nil, errSlot
	}
	return t, err
}

// has reports whether the template has a part of one of the kinds.
func (t *Template) has(kinds ...kind) bool {
	return slices.ContainsFunc(t.words, func(w []part) bool {
		return slices.ContainsFunc(w, func(p part) bool { return slices.Contains(kinds, p.kind) })
	})
}

// UsesSlot reports whether the command contains {%}.
func (c *Command) UsesSlot() bool {
	return slices.ContainsFunc(c.words, func(t *Template) bool { return t.has(slot) })
}

// UsesArgs reports whether the command contains a replacement string for arguments.
func (c *Command) UsesArgs() bool {
	return slices.ContainsFunc(c.words, func(t *Template) bool { return t.has(allArgs, oneArg) })
}

// RenderMarked is like Render, but leaves shellcmd.SlotMark in place of the job slot's number, and
// returns the offsets of those marks.
func (c *Command) RenderMarked(j *Job) (text string, slotAt []int, err error) {
	if !c.UsesSlot() {
		text, err = c.Render(j)
		return text, nil, err
	}
	// No quoting changes a digit, so the commands for two slots differ exactly where the marks go.
	first, second := *j, *j
	first.Slot, second.Slot = 1, 2
	a, err := c.Render(&first)
	if err != nil {
		return "", nil, err
	}
	b, _ := c.Render(&second) // fails only if the first does
	var out strings.Builder
	for i := range len(a) {
		if a[i] == b[i] {
			out.WriteByte(a[i])
			continue
		}
		slotAt = append(slotAt, out.Len())
		out.WriteString(shellcmd.SlotMark)
	}
	return out.String(), slotAt, nil
}
