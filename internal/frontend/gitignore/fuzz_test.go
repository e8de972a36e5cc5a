package gitignore

import "testing"

// FuzzParse checks that the rules of an ignore file mean the same in any directory.
func FuzzParse(f *testing.F) {
	f.Add("*.o\n!keep.o\n# comment\n", "src/keep.o")
	f.Add("/build/**\r\nlogs/ \n", "build/a/b")
	f.Add("[[:digit:]]{a}\\ \n[\n", "1{a} ")
	f.Fuzz(func(t *testing.T, text, name string) {
		nested := parse(text, "dir")
		for i, p := range parse(text, ".") {
			if p.matches(name, true) != nested[i].matches("dir/"+name, true) {
				t.Errorf("%q matches %q in only one directory", p.glob, name)
			}
		}
	})
}
