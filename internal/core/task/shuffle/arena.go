package shuffle

const (
	firstChunk = 64 << 10 // keeps small tasks small
	maxChunk   = 1 << posBits
)

// arena stores bytes or entries in large chunks, which never move and contain no pointers for the
// garbage collector to scan.
type arena[T any] struct {
	first, largest int                    // the lengths of the first and of the largest regular chunk
	alloc          func(capacity int) []T // returns an empty chunk
	chunks         [][]T
	current        int // the chunk that is being filled
	size           int // total capacity of all chunks
}

// fits reports whether an existing chunk has room for n contiguous elements.
func (a *arena[T]) fits(n int) bool {
	for a.current < len(a.chunks) {
		if c := a.chunks[a.current]; cap(c)-len(c) >= n {
			return true
		}
		a.current++
	}
	return false
}

// growth returns the length of the next chunk, if it must hold n elements.
func (a *arena[T]) growth(n int) int {
	return max(n, min(a.first<<min(len(a.chunks), 8), a.largest))
}

// take allocates n elements and returns their position. Later allocations have higher positions.
func (a *arena[T]) take(n int) (room []T, chunk, pos int) {
	if !a.fits(n) {
		size := a.growth(n)
		a.chunks = append(a.chunks, a.alloc(size))
		a.size += size
	}
	c := a.chunks[a.current]
	pos = len(c)
	c = c[:pos+n]
	a.chunks[a.current] = c
	return c[pos:], a.current, pos
}

// reset empties the chunks for reuse, and frees those that were oversized for a single allocation.
func (a *arena[T]) reset() {
	kept := a.chunks[:0]
	a.size = 0
	for _, c := range a.chunks {
		if cap(c) <= a.largest {
			kept = append(kept, c[:0])
			a.size += cap(c)
		}
	}
	clear(a.chunks[len(kept):])
	a.chunks, a.current = kept, 0
}

// drop frees all chunks.
func (a *arena[T]) drop() { *a = arena[T]{first: a.first, largest: a.largest, alloc: a.alloc} }
