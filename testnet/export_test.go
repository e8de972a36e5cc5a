package testnet

// SentBy returns the bytes that node i has sent to all others.
func (t *Net) SentBy(i int) (bytes int) {
	for to := range t.Len() {
		bytes += t.links.Carried(i, to)
	}
	return bytes
}
