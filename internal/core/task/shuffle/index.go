package shuffle

// Index lets the program choose each record's partition. The key is the partition's number in
// big-endian order, and is taken modulo the number of partitions.
type Index struct{}

func (Index) of(key, _ []byte, _, n int) int {
	p := 0
	for _, b := range key {
		p = (p<<8 | int(b)) % n
	}
	return p
}

func (Index) needs() int { return 1 }
