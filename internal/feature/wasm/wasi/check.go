package wasi

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
)

const (
	wasiModule = "wasi_snapshot_preview1"
	// maxSection limits the imports and the exports, which are all that the check holds in memory.
	maxSection = 16 << 20
)

// Check quickly checks that the file at path is a WASI preview 1 command, which is a module
// that imports only from wasi_snapshot_preview1 and exports _start. The error includes a remedy. A
// module that passes may still fail to compile.
func Check(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("reading a wasm module: %w", err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return fmt.Errorf("reading a wasm module: %w", err)
	}
	if info.IsDir() {
		return fmt.Errorf("%s is a directory, not a wasm module", path)
	}
	if info.Size() > maxModule {
		return fmt.Errorf("%s has %d bytes, and a wasm module may have %d", path, info.Size(), maxModule)
	}
	if err := checkModule(io.LimitReader(f, maxModule)); err != nil {
		return fmt.Errorf("%s %w", path, err)
	}
	return nil
}

func checkModule(module io.Reader) error {
	r := bufio.NewReader(module)
	var head [len(wasmMagic + wasmVersion)]byte
	_, err := io.ReadFull(r, head[:])
	switch version, isWasm := strings.CutPrefix(string(head[:]), wasmMagic); {
	case err != nil || !isWasm:
		return errors.New("is not a wasm module: pass a .wasm file, a .go file, or a command as exec:COMMAND")
	case version == wasmComponent:
		return errors.New("is a wasm component, not a core module: build it for WASI preview 1 (Rust: --target wasm32-wasip1)")
	case version != wasmVersion:
		return fmt.Errorf("is wasm of an unknown version %x, not 1", version)
	}
	starts := false
	for id, end := r.ReadByte(); end == nil; id, end = r.ReadByte() {
		section, err := readSection(r, id == sectionImport || id == sectionExport)
		switch {
		case err != nil:
			return fmt.Errorf("is a damaged wasm module: %w", err)
		case id == sectionImport:
			if err := checkImports(section); err != nil {
				return err
			}
		case id == sectionExport:
			starts = hasStart(section)
		}
		if section.bad {
			return errors.New("is a damaged wasm module: its imports or exports cannot be read")
		}
	}
	if !starts {
		return errors.New("exports no _start, so it is a library and not a program: " +
			"build it as a command for WASI preview 1 (Go: GOOS=wasip1 GOARCH=wasm, without -buildmode=c-shared)")
	}
	return nil
}

// readSection reads the section whose size comes next. Unless keep is set, it skips the content.
func readSection(r *bufio.Reader, keep bool) (*decoder, error) {
	var d decoder
	size, err := binary.ReadUvarint(r)
	switch {
	case err != nil:
	case !keep:
		_, err = r.Discard(int(min(size, maxModule)))
	case size > maxSection:
		return nil, fmt.Errorf("a section of %d bytes, at most %d", size, maxSection)
	default:
		d.rest = make([]byte, size)
		_, err = io.ReadFull(r, d.rest)
	}
	if err != nil {
		return nil, errors.New("a section is truncated")
	}
	return &d, nil
}

func checkImports(d *decoder) error {
	for n := d.number(); n > 0 && !d.bad; n-- {
		module, name, kind := string(d.vector()), d.vector(), d.byte()
		if !d.bad && module != wasiModule {
			return fmt.Errorf("imports %.200q from %.200q, but nodes provide only %s: %s",
				name, module, wasiModule, importHint(module))
		}
		skipType(d, kind)
	}
	return nil
}

func importHint(module string) string {
	switch module {
	case "gojs", "go":
		return "build it with GOOS=wasip1, not GOOS=js"
	case "env":
		return "link everything into the module, with wasi-sdk or, for Emscripten, -sSTANDALONE_WASM"
	case "wasi_unstable":
		return "build it with a newer compiler"
	}
	return "build it for WASI preview 1 (Rust: --target wasm32-wasip1, Go: GOOS=wasip1 GOARCH=wasm, C: wasi-sdk)"
}

// skipType skips the type of an import.
func skipType(d *decoder, kind byte) {
	switch kind {
	case externFunc:
	case externTable, externMemory:
		if kind == externTable {
			d.number() // the type of its elements
		}
		if d.number()&1 != 0 { // it has a maximum size
			d.number()
		}
	case externGlobal, externTag:
		d.number()
	default:
		d.fail()
	}
	d.number() // every type ends with one
}

func hasStart(d *decoder) bool {
	for n := d.number(); n > 0 && !d.bad; n-- {
		if name, kind, _ := d.vector(), d.byte(), d.number(); string(name) == "_start" && kind == externFunc {
			return true
		}
	}
	return false
}
