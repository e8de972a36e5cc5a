package wasi

import (
	"cmp"
	"encoding/binary"
	"slices"
)

// Go's linker omits runs of zeros from a program's data, which yields tens of thousands of small
// segments. The runtime copies them one by one at every start, which would dominate the startup
// time. Segments that are separated by only a few zeros are therefore merged.

// segmentGap is the longest run of zeros that is filled in to merge two segments.
const segmentGap = 64

// segment is part of a module's initial memory.
type segment struct {
	at   uint32
	data []byte
}

// joinSegments returns the module with its data segments merged. A module that is not laid out like
// Go's output is returned unchanged, because its behavior might depend on its segments.
func joinSegments(module []byte) []byte {
	d := &decoder{rest: module}
	for d.bytes(uint64(len(wasmMagic + wasmVersion))); len(d.rest) > 0; {
		begin := len(module) - len(d.rest)
		id, content := d.byte(), d.vector()
		if d.bad || id == dataCount {
			return module
		}
		if id != dataSection {
			continue
		}
		segments, ok := readSegments(content)
		if !ok {
			return module
		}
		joined := writeSegments(join(segments))
		out := append(slices.Clip(module[:begin:begin]), dataSection)
		out = binary.AppendUvarint(out, uint64(len(joined)))
		return append(append(out, joined...), d.rest...)
	}
	return module
}

// readSegments parses a data section. It fails unless every segment has a constant offset in the
// only memory and none overlap.
func readSegments(b []byte) (all []segment, ok bool) {
	const constant, end = 0x41, 0x0b // the opcodes of an offset expression
	d := &decoder{rest: b}
	for n := d.number(); n > 0; n-- {
		memory, first, at, last, data := d.byte(), d.byte(), d.signed(), d.byte(), d.vector()
		hasConstantOffset := first == constant && last == end
		if d.bad || memory != 0 || !hasConstantOffset {
			return nil, false
		}
		all = append(all, segment{uint32(at), data})
	}
	slices.SortStableFunc(all, func(a, b segment) int { return cmp.Compare(a.at, b.at) })
	for i := 1; i < len(all); i++ {
		if uint64(all[i-1].at)+uint64(len(all[i-1].data)) > uint64(all[i].at) {
			return nil, false
		}
	}
	return all, !d.bad && len(d.rest) == 0
}

// join merges nearby segments, which must be sorted.
func join(all []segment) []segment {
	var out []segment
	for _, s := range all {
		if last := len(out) - 1; last >= 0 {
			if gap := int64(s.at) - int64(out[last].at) - int64(len(out[last].data)); gap <= segmentGap {
				out[last].data = append(append(out[last].data, make([]byte, gap)...), s.data...)
				continue
			}
		}
		out = append(out, segment{s.at, slices.Clone(s.data)})
	}
	return out
}

func writeSegments(all []segment) []byte {
	out := binary.AppendUvarint(nil, uint64(len(all)))
	for _, s := range all {
		out = append(out, 0, 0x41)
		out = appendSigned(out, int32(s.at))
		out = append(out, 0x0b)
		out = append(binary.AppendUvarint(out, uint64(len(s.data))), s.data...)
	}
	return out
}

func appendSigned(b []byte, v int32) []byte {
	for {
		c := byte(v & 0x7f)
		v >>= 7
		signExtension := int32(0) // what a decoder would add if c were the last byte
		if c&0x40 != 0 {
			signExtension = -1
		}
		if v == signExtension {
			return append(b, c)
		}
		b = append(b, c|0x80)
	}
}
