package parallel

import (
	"errors"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

func TestJobSlot(t *testing.T) {
	for _, c := range []struct {
		words        []string
		syntax       Syntax
		args         []string
		marked, want string
	}{
		{[]string{"echo {%}"}, Syntax{}, []string{"a"}, "echo {%}", "echo 12"},
		{[]string{`GPU=$(({%}-1)) run '{%}' {}`}, Syntax{}, []string{"{%}"}, `GPU=$(({%}-1)) run '{%}' '{%}'`, `GPU=$((12-1)) run '12' '{%}'`},
		{[]string{"echo", "slot {%}{%}", "{}"}, Syntax{Quoted: true}, []string{"1"}, "echo 'slot {%}{%}' 1", "echo 'slot 1212' 1"},
		{[]string{"echo {%}:{}"}, Syntax{Context: true}, []string{"a", "\xff"}, "echo {%}:a {%}:'\xff'", "echo 12:a 12:'\xff'"},
		{[]string{"cat >{%}"}, Syntax{Pipe: true}, nil, "cat >{%}", "cat >12"},
		{[]string{"echo"}, Syntax{}, []string{"{%}"}, "echo '{%}'", "echo '{%}'"},
	} {
		command, err := ParseCommand(c.words, c.syntax)
		if err != nil {
			t.Fatal(err)
		}
		text, at, err := command.RenderMarked(&Job{Seq: 1, Args: c.args})
		sent := &shellcmd.Command{Command: text, SlotAt: at}
		if err = errors.Join(err, sent.Check()); err != nil || text != c.marked || sent.WithSlot(12).Command != c.want {
			t.Errorf("%q: got %q and then %q, %v; want %q and %q", c.words, text, sent.WithSlot(12).Command, err, c.marked, c.want)
		}
	}
	if _, err := Parse("out{%}", Syntax{}); !errors.Is(err, errSlot) {
		t.Errorf("{%%} outside the command: got %v", err)
	}
}
