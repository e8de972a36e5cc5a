package scheduler

import (
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// reachView parses nodes such as "a b? c! L". A mark means silent (?) or exited (!), and a capital letter a laptop.
func reachView(text string) (live, missing []Node) {
	for word := range strings.FieldsSeq(text) {
		n := Node{ID: peer.ID(word[:1]), Portable: word[0] < 'a', Offline: len(word) > 1, Silent: strings.HasSuffix(word, "?")}
		if n.Offline {
			missing = append(missing, n)
		} else {
			live = append(live, n)
		}
	}
	return live, missing
}

func TestReach(t *testing.T) {
	const step = 20 * time.Second
	for name, c := range map[string]struct {
		views []string // one for each step, from the node's start
		until int      // the step from which the hold lasts protocol.Grace; -1 for none
	}{
		"one of three is lost":           {[]string{"a b c", "a b c?"}, -1},
		"two of three are lost":          {[]string{"a b c", "a b? c?"}, 1},
		"two of three have exited":       {[]string{"a b c", "a b! c!"}, -1},
		"the lowest ID wins a tie":       {[]string{"a b", "a b?"}, -1},
		"the other loses it":             {[]string{"a b", "a? b"}, 1},
		"the majority returns":           {[]string{"a b c", "a b? c?", "a b c?"}, -1},
		"the older loss expires first":   {[]string{"a b c", "a b? c", "a b? c?"}, 1},
		"a tie after the older loss":     {[]string{"a b c", "a b c?", "a? b c?"}, 2},
		"lost laptops do not count":      {[]string{"a L M", "a L? M?"}, -1},
		"live laptops do not count":      {[]string{"a b c L M", "a b? c? L M"}, 1},
		"laptops without a server":       {[]string{"L M N", "L M? N?"}, 1},
		"a laptop that has no server":    {[]string{"a L", "a? L"}, -1},
		"a start wins no tie":            {[]string{"a b!"}, 0},
		"two of five have started":       {[]string{"a b! c! d! e!", "a b c! d! e!"}, 0},
		"three of five have started":     {[]string{"a b! c! d! e!", "a b c d! e!"}, -1},
		"old losses leave no majority":   {[]string{"a b c d e", "a b c d? e?", "a b c d? e?", "a b c d? e?", "a b c d? e?", "a b? c? d? e?"}, 5},
		"a node that was met has exited": {[]string{"a b!", "a b", "a b!"}, -1},
	} {
		r := NewReach(noon)
		for i, view := range c.views {
			live, missing := reachView(view)
			r.Update(noon.Add(time.Duration(i)*step), live, missing)
		}
		var want time.Time
		if c.until >= 0 {
			want = noon.Add(time.Duration(c.until)*step + protocol.Grace)
		}
		if !r.until.Equal(want) {
			t.Errorf("%s: the hold lasts until %v, want %v", name, r.until, want)
		}
		if now := noon.Add(time.Duration(len(c.views)) * step); r.holds(now, now) {
			t.Errorf("%s: a job that the other side cannot know is held", name)
		}
	}
}
