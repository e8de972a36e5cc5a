package gpu

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/protocol"
)

// topologyDir has a numbered directory for each processor and card that AMD's kernel driver knows.
const topologyDir = "sys/class/kfd/kfd/topology/nodes"

// The types of a card's own memory, which the processor can or cannot address.
const (
	publicHeap  = 1
	privateHeap = 2
)

// ROCmInfo returns the path of rocminfo, or "" if ROCm is not installed. The kernel's driver alone proves nothing,
// because it also lists the graphics of a laptop, which should attract no jobs.
func ROCmInfo() string {
	for _, name := range []string{"rocminfo", "/opt/rocm/bin/rocminfo"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	return ""
}

// IsAMD reports whether a device is selected with one of AMD's variables.
func IsAMD(g protocol.GPU) bool { return slices.Contains(amdVariables, g.Variable) }

// amdCards returns the cards of the machine with the given root directory. Like ROCm, it numbers only those that
// this process can open.
func amdCards(root string) (gpus []protocol.GPU, skipped error) {
	nodes, _ := os.ReadDir(filepath.Join(root, topologyDir)) // it is missing without the driver
	for i := 0; i < len(nodes) && len(gpus) < protocol.MaxGPUs; i++ {
		dir := filepath.Join(root, topologyDir, strconv.Itoa(i))
		properties := readProperties(dir)
		if properties["simd_count"] == 0 { // a processor
			continue
		}
		render := fmt.Sprint("renderD", properties["drm_render_minor"])
		if err := cmp.Or(tryDevice(root, "dri/"+render), tryDevice(root, "kfd")); err != nil {
			if !errors.Is(err, fs.ErrNotExist) { // a container has only its own cards
				skipped = fmt.Errorf("an AMD card is closed to this user, who may need the group render: %w", err)
			}
			continue
		}
		product, _ := os.ReadFile(filepath.Join(root, "sys/class/drm", render, "device/product_name")) // few cards have one
		name := cmp.Or(strings.TrimSpace(strings.ToValidUTF8(string(product), "?")), "AMD GPU")
		gpus = append(gpus, protocol.GPU{
			ID: strconv.Itoa(len(gpus)), Name: protocol.Cut(name, protocol.MaxName), Memory: amdMemory(dir), Variable: amdVariables[0],
		})
	}
	return gpus, skipped
}

func tryDevice(root, name string) error {
	f, err := os.OpenFile(filepath.Join(root, "dev", name), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return f.Close()
}

// amdMemory returns the bytes of a card's own memory, or 0 if they are unknown.
func amdMemory(dir string) (total int64) {
	banks, _ := os.ReadDir(filepath.Join(dir, "mem_banks"))
	for _, bank := range banks {
		properties := readProperties(filepath.Join(dir, "mem_banks", bank.Name()))
		if heap := properties["heap_type"]; heap == publicHeap || heap == privateHeap {
			total += properties["size_in_bytes"]
		}
	}
	return total
}

// readProperties parses lines such as "simd_count 416". It leaves out what it cannot read.
func readProperties(dir string) map[string]int64 {
	text, _ := os.ReadFile(filepath.Join(dir, "properties"))
	properties := map[string]int64{}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if n, err := strconv.ParseInt(value, 10, 64); err == nil {
			properties[name] = n
		}
	}
	return properties
}
