package story

import (
	"slices"
	"strings"
	"testing"
)

// TestDraw checks that a seed always gives the same story, that its text is read back, and that a driver's seeds use
// all of its features and no others.
func TestDraw(t *testing.T) {
	for _, d := range []Driver{InMesh, InProject} {
		unused := d.Features()
		for seed := range uint64(300) {
			s := Draw(d, seed)
			text := s.String()
			if again := Draw(d, seed).String(); again != text {
				t.Fatalf("%s seed %d gives\n%s\nand then\n%s", d, seed, text, again)
			}
			if parsed, err := Parse(text); err != nil || parsed.String() != text {
				t.Fatalf("%s seed %d gives\n%s\nwhich is read as\n%s%v", d, seed, text, parsed, err)
			}
			if !d.CanPlay(s) {
				t.Fatalf("%s cannot play its seed %d:\n%s", d, seed, text)
			}
			for _, op := range s {
				unused = slices.DeleteFunc(unused, func(w Word) bool { return slices.Contains(op.Words(), w) })
			}
		}
		if len(unused) > 0 {
			t.Errorf("no story of %s has %v", d, unused)
		}
	}
}

func TestParseRefuses(t *testing.T) {
	for text, want := range map[string]string{
		"":                              "must begin with a node",
		"script j1":                     "must begin with a node",
		"node n0 guest":                 "founds the mesh",
		"node n0\nfetch":                "needs a verb and a target",
		"node n0\nscript j1 projekt":    `unknown word "projekt"`,
		"node n0\nscript j1 : sleep 1":  "needs whole seconds",
		"node n0\nscript j1 : read":     "needs a file",
		"node n0\nscript j1 : read a; ": "unknown step",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Parse(%q) returns %v, want %q", text, err, want)
		}
	}
}

func TestShrink(t *testing.T) {
	s, err := Parse(`
		node n0 slots=2
		node n1
		script j1 project array=2 : read in.txt; write out.txt; exit
		kill n1
		edit in.txt
		retry j2 of=j1 fixed resume
		idle 5s`)
	if err != nil {
		t.Fatal(err)
	}
	fails := func(s Story) bool {
		text := s.String()
		return strings.Contains(text, "project") && strings.Contains(text, "write") && strings.Contains(text, "resume")
	}
	const want = "node n0\nscript j1 project : write out.txt\nretry j2 of=j1 resume\n"
	if got := Shrink(s, fails).String(); got != want {
		t.Errorf("it shrinks to\n%swant\n%s", got, want)
	}
}

func TestMeet(t *testing.T) {
	got := Meet([]Word{Script, Array}, []Word{Kill, Project})
	want := []Pair{{Kill, Script}, {Project, Script}, {Array, Script}, {Array, Kill}} // the options of two jobs do not meet
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
