package shuffle

const (
	firstChunk = 64 << 10 // small tasks stay small
	maxChunk   = 1 << posBits
)

// arena keeps bytes, or entries, in large chunks, which never move and which the
// garbage collector need not look into.
type arena[T any] struct {
	first, most int // the lengths of the first chunk, and of the longest
	chunks      [][]T
	current     int // the chunk that is being filled
	size        int // of all chunks
}

// fits reports whether the chunks have room for n more, side by side.
func (a *arena[T]) fits(n int) bool {
	for a.current < len(a.chunks) {
		if c := a.chunks[a.current]; cap(c)-len(c) >= n {
			return true
		}
		a.current++
	}
	return false
}

// growth is how long the next chunk will be, if it is for n.
func (a *arena[T]) growth(n int) int {
	return max(n, min(a.first<<min(len(a.chunks), 8), a.most))
}

// take gives room for n and says where it stands: later rooms stand at higher
// places.
func (a *arena[T]) take(n int) (room []T, chunk, pos int) {
	if !a.fits(n) {
		size := a.growth(n)
		a.chunks = append(a.chunks, make([]T, 0, size))
		a.size += size
	}
	c := a.chunks[a.current]
	pos = len(c)
	c = c[:pos+n]
	a.chunks[a.current] = c
	return c[pos:], a.current, pos
}

// reset empties all chunks and keeps them, except those made for one thing.
func (a *arena[T]) reset() {
	kept := a.chunks[:0]
	a.size = 0
	for _, c := range a.chunks {
		if cap(c) <= a.most {
			kept = append(kept, c[:0])
			a.size += cap(c)
		}
	}
	clear(a.chunks[len(kept):])
	a.chunks, a.current = kept, 0
}

// drop gives all chunks back.
func (a *arena[T]) drop() { *a = arena[T]{first: a.first, most: a.most} }
