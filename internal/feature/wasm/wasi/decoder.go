package wasi

import "encoding/binary"

// Constants of the WebAssembly binary format,
// https://webassembly.github.io/spec/core/binary/modules.html
const (
	wasmMagic     = "\x00asm"
	wasmVersion   = "\x01\x00\x00\x00"
	wasmComponent = "\x0d\x00\x01\x00"

	sectionImport = 2
	sectionExport = 7
	dataSection   = 11
	dataCount     = 12

	externFunc   = 0
	externTable  = 1
	externMemory = 2
	externGlobal = 3
	externTag    = 4
)

// decoder reads the values of the binary format. After an error, it is at its end and returns zeros.
type decoder struct {
	rest []byte
	bad  bool
}

func (d *decoder) fail() { d.rest, d.bad = nil, true }

func (d *decoder) bytes(n uint64) (b []byte) {
	if n > uint64(len(d.rest)) {
		d.fail()
		return nil
	}
	b, d.rest = d.rest[:n], d.rest[n:]
	return b
}

func (d *decoder) byte() byte {
	if b := d.bytes(1); b != nil {
		return b[0]
	}
	return 0
}

// number reads an unsigned LEB128 number.
func (d *decoder) number() uint64 {
	v, n := binary.Uvarint(d.rest)
	if n <= 0 {
		d.fail()
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

// signed reads a signed 32-bit LEB128 number.
func (d *decoder) signed() int32 {
	before, v := len(d.rest), d.number()
	size := before - len(d.rest)
	if size > binary.MaxVarintLen32 {
		d.fail()
		return 0
	}
	unused := 64 - 7*size
	return int32(int64(v) << unused >> unused) // extends the sign
}

// vector reads a length and as many bytes, such as a name or the content of a section.
func (d *decoder) vector() []byte { return d.bytes(d.number()) }
