package program

import (
	"fmt"
	"path"
	"regexp"
	"strings"
)

// shellPrelude does the work of Script.resume. A command of meshnode each gets its index as an argument.
const shellPrelude = `index=${%[1]s:-${1:-0}}
state=%[2]s
steps=0
if [ -f "$state" ]; then
	read -r owner steps <"$state"
	echo "%[3]s $steps" >&2
	[ "$owner" = "$index" ] || echo "%[4]s: $owner"
fi
`

// Shell returns the text of the script's file. Its second line has the source, for ParseShell.
func (s Script) Shell() string {
	var b strings.Builder
	state := "$" + CheckpointVariable
	if s.OwnCheckpoint {
		state = s.CheckpointFile()
	}
	fmt.Fprintf(&b, "#!/bin/sh\n# %s %t: %s\n", s.Name, s.OwnCheckpoint, FormatSteps(s.Steps))
	fmt.Fprintf(&b, "[ -z \"$%s\" ] || [ \"$(cat)\" = %s ] || exit %d\n", InputVariable, Input, WrongInput)
	fmt.Fprintf(&b, shellPrelude, IndexVariable, state, ResumeNote, ForeignSubject)

	for i, step := range s.Steps {
		number := i + 1
		fmt.Fprintf(&b, "if [ \"$steps\" -lt %d ]; then\n", number)
		fmt.Fprintf(&b, "\t%s\n", s.shellStep(step, number))
		fmt.Fprintf(&b, "\techo %s %d >&2\nfi\n", StepNote, number)
	}
	return b.String()
}

func (s Script) shellStep(step Step, number int) string {
	mark := s.mark(number, "$index")
	seconds := int(step.duration().Seconds())
	switch step.Verb {
	case Read:
		return fmt.Sprintf(`echo "%[1]s: $(cat %[1]s 2>/dev/null || echo missing)"`, step.Arg)
	case Write:
		return fmt.Sprintf(`mkdir -p %s; printf %%s "%s" >%s`, path.Dir(step.Arg), mark, step.Arg)
	case Append:
		return fmt.Sprintf(`mkdir -p %s; printf %%s "+%s" >>%s`, path.Dir(step.Arg), mark, step.Arg)
	case Remove:
		return "rm -f " + step.Arg
	case Checkpoint:
		const save = `mkdir -p "${state%%/*}"; printf %%s "$index %d" >"$state.tmp"; mv "$state.tmp" "$state"`
		return fmt.Sprintf(`if [ -n "$state" ]; then `+save+`; fi; sleep %d`, number, seconds)
	case Print: // the brackets keep meshnode submit from finding the name
		return fmt.Sprintf(`echo "%s: $(env | sed -n 's/^[%s]%s=//p')"`, Print, Variable[:1], Variable[1:])
	case Token:
		return fmt.Sprintf(`if [ -n "$%s" ]; then echo "%[2]s: true"; else echo "%[2]s: false"; fi`, Credential, Token)
	case Sleep:
		return fmt.Sprint("sleep ", seconds)
	case Exit:
		return fmt.Sprint("exit ", FailureStatus)
	}
	return ":"
}

var sourceLine = regexp.MustCompile(`^#!/bin/sh\n# (\S+) (true|false): (.*)\n`)

// ParseShell returns the script from which Script.Shell has made a text.
func ParseShell(text string) (Script, error) {
	source := sourceLine.FindStringSubmatch(text)
	if source == nil {
		return Script{}, fmt.Errorf("the file %q is no translated script", text)
	}
	steps, err := ParseSteps(source[3])
	return Script{Name: source[1], OwnCheckpoint: source[2] == "true", Steps: steps}, err
}
