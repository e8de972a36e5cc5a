package flow

// maxHashShare bounds the input for one hash partition, so that a task stays well below its default
// output limit. It is far above partBytes, because most keyed operations shrink their input first.
const maxHashShare = 1 << 30

// PerSlot returns one partition for each slot, or several for a very large input. Bytes is the size
// of the job's input, or 0 if that is unknown. A small input gets all slots too, because its size
// says nothing about the cost of a program.
func PerSlot(bytes int64, slots int) int {
	all := int64(max(slots, 1))
	round := all * maxHashShare
	rounds := max(1, (bytes+round-1)/round)
	return int(min(rounds*all, maxParts))
}

// UsefulSlots returns the most slots among which it pays to divide a built-in operation on the given bytes.
func UsefulSlots(bytes int64) int {
	return int(min(max(bytes/largeShare, 1), maxParts))
}
