package scheduler

import (
	"math/bits"

	"github.com/meshnode/meshnode/protocol"
)

const wordBits = 64

// pageKey identifies a page of a stage's tasks.
type pageKey struct{ stage, number int }

// pageBits has a bit for each task of a page.
type pageBits [pageTasks / wordBits]uint64

// taskSet is a set of tasks in which a search skips many at once. It holds no empty page.
type taskSet map[pageKey]pageBits

// set adds or removes task k.
func (s taskSet) set(k protocol.Key, present bool) {
	key, at := pageKey{k.Stage, k.Index / pageTasks}, uint(k.Index)%pageTasks
	page := s[key]
	page[at/wordBits] &^= 1 << (at % wordBits)
	if present {
		page[at/wordBits] |= 1 << (at % wordBits)
	}
	if page == (pageBits{}) {
		delete(s, key)
	} else {
		s[key] = page
	}
}

// nextAbsent returns the first offset, from i on, whose task is not in the set, or pageTasks.
func (b *pageBits) nextAbsent(i int) int {
	for ; i < pageTasks; i += wordBits - i%wordBits {
		if absent := ^b[i/wordBits] >> (i % wordBits); absent != 0 {
			return i + bits.TrailingZeros64(absent)
		}
	}
	return pageTasks
}
