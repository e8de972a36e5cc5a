package envtree

import (
	"encoding/binary"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/frontend/localset"
)

// The bytecode that this machine has compiled spares a new node most of the time of its first import. Its header
// has a magic number, flags, and without flags the modification time and the size of its source (PEP 552).
const (
	bytecodeDir = "__pycache__"
	headerSize  = 16
	flagsOffset = 4
	timeOffset  = 8
)

// bytecodeOf returns the bytecode of the Python sources among some entries. It leaves out that of tests, which
// pip compiles too.
func bytecodeOf(entries []entry) (compiled []entry) {
	listed := map[string]map[string][]string{} // by directory
	for _, e := range entries {
		module, isSource := strings.CutSuffix(filepath.Base(e.name), ".py")
		isTest := strings.Contains(e.name, "/tests/") || strings.Contains(e.name, "/test/")
		if !isSource || isTest || e.info == nil {
			continue
		}
		dir := filepath.Join(filepath.Dir(e.path), bytecodeDir)
		if listed[dir] == nil {
			listed[dir] = listBytecode(dir)
		}
		for _, name := range listed[dir][module] {
			path := filepath.Join(dir, name)
			info, err := os.Stat(path)
			if err != nil || !info.Mode().IsRegular() || unix.Access(path, unix.R_OK) != nil {
				continue
			}
			// Python's own check misses an edit that keeps the size and the second.
			if !e.info.ModTime().After(info.ModTime()) {
				name := filepath.Join(filepath.Dir(e.name), bytecodeDir, name)
				compiled = append(compiled, entry{name: name, path: path, info: info, edit: retime(e.info)})
			}
		}
	}
	return compiled
}

// listBytecode returns the names of the form MODULE.TAG.pyc in a directory, by module.
func listBytecode(dir string) map[string][]string {
	names := map[string][]string{}
	files, _ := os.ReadDir(dir) // bytecode only saves time
	for _, f := range files {
		if parts := strings.Split(f.Name(), "."); len(parts) == 3 && parts[2] == "pyc" {
			names[parts[0]] = append(names[parts[0]], f.Name())
		}
	}
	return names
}

// retime returns the edit that makes bytecode valid on a node exactly if it is valid here.
func retime(source fs.FileInfo) *localset.Edit {
	modified, size := uint32(source.ModTime().Unix()), uint32(source.Size())
	return &localset.Edit{Key: fmt.Sprint(modified, size), Size: headerSize, Apply: func(header []byte) {
		order := binary.LittleEndian
		if order.Uint32(header[flagsOffset:]) != 0 {
			return
		}
		var onNode uint32
		if order.Uint32(header[timeOffset:]) == modified && order.Uint32(header[timeOffset+4:]) == size {
			onNode = uint32(disk.SharedTime.Unix())
		}
		order.PutUint32(header[timeOffset:], onNode)
	}}
}
