package resumable

import "sync"

const blockSize = 32 << 10

type block [blockSize]byte

var freeBlocks = sync.Pool{New: func() any { return new(block) }}

// queue is a FIFO of bytes. It holds only the blocks that its bytes need, so an idle stream costs no
// memory, however much it once buffered. The zero value is empty.
type queue struct {
	blocks []*block
	head   int // the position of the first byte in the first block
	size   int
}

func (q *queue) len() int { return q.size }

func (q *queue) append(p []byte) {
	for len(p) > 0 {
		tail := q.head + q.size
		if tail == len(q.blocks)*blockSize {
			q.blocks = append(q.blocks, freeBlocks.Get().(*block))
		}
		n := copy(q.blocks[tail/blockSize][tail%blockSize:], p)
		q.size += n
		p = p[n:]
	}
}

// peek copies the bytes after the first skip to p, and returns their number.
func (q *queue) peek(p []byte, skip int) int {
	p = p[:min(len(p), q.size-skip)]
	for n := 0; n < len(p); {
		at := q.head + skip + n
		n += copy(p[n:], q.blocks[at/blockSize][at%blockSize:])
	}
	return len(p)
}

// discard removes the first n bytes.
func (q *queue) discard(n int) {
	q.head += n
	q.size -= n
	used := q.head / blockSize
	q.head %= blockSize
	if q.size == 0 {
		used, q.head = len(q.blocks), 0
	}
	for _, b := range q.blocks[:used] {
		freeBlocks.Put(b)
	}
	clear(q.blocks[:used])
	q.blocks = q.blocks[used:]
}
