package story

import "testing"

func TestOnlyMistakesHaveBadNames(t *testing.T) {
	for seed := range uint64(200) {
		for _, d := range []Driver{InMesh, InProject} {
			if err := Draw(d, seed).CheckNames(); err != nil {
				t.Errorf("%s seed %d: %v", d, seed, err)
			}
		}
	}
	for _, line := range []string{"script j2 by=n9", "script j2 after=j3", "fetch j2", "kill n7", "idle 5", "script j2:", "project j1"} {
		s, err := Parse("node n0\nscript j1\n" + line)
		if err == nil && s.CheckNames() == nil {
			t.Errorf("%q is accepted", line)
		}
	}
}
