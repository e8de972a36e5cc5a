package sandbox

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/internal/feature/sandbox/pathset"
)

// machineRoot is where the devices are looked up. Tests replace it.
var machineRoot = "/"

// writableDevices may be written by every command.
var writableDevices = []string{"/dev/null", "/dev/zero", "/dev/full"}

// These match the device files for computing with NVIDIA, AMD and Intel GPUs, and those of WSL. They omit the
// devices that control a display.
var (
	nvidiaControls = []string{"dev/nvidiactl", "dev/nvidia-uvm", "dev/nvidia-uvm-tools"}
	anyGPU         = []string{"dev/nvidia[0-9]*", "dev/nvidia-caps/*", "dev/kfd", "dev/dri/renderD*", "dev/dxg"}
)

// cardInformation matches the description of a card in /proc/driver/nvidia.
var cardInformation = regexp.MustCompile(`(?s)GPU UUID:\s*(\S+).*Device Minor:\s*(\d+)`)

// AllowGPUs opens the GPUs that have the given IDs. A driver numbers only the devices that it can open, so
// it returns the variables that then select them. Without namespaces, and for IDs that are not whole NVIDIA
// cards, it opens all of the machine's GPUs.
func (p *Policy) AllowGPUs(ids []string) (env []string) {
	p.Datagrams = true // NCCL cannot start without them
	devices, uuids := nvidiaCards()
	var own, numbers []string
	for index, device := range devices {
		if slices.ContainsFunc(ids, func(id string) bool {
			return id == strconv.Itoa(index) || strings.HasPrefix(id, "GPU-") && strings.HasPrefix(uuids[index], id)
		}) {
			own, numbers = append(own, device), append(numbers, strconv.Itoa(len(own)))
		}
	}
	p.GPUs = append(p.GPUs, pathset.Matching(machineRoot, nvidiaControls...)...)
	if !p.Layers.Namespaces || len(own) != len(ids) {
		p.GPUs = append(p.GPUs, pathset.Matching(machineRoot, anyGPU...)...)
		return nil
	}
	p.GPUs = append(p.GPUs, own...)
	return []string{"CUDA_VISIBLE_DEVICES=" + strings.Join(numbers, ",")}
}

// nvidiaCards returns the cards that have a device file, in the order of their bus addresses, as nvidia-smi
// numbers them. The number in a device's name can differ from that.
func nvidiaCards() (devices, uuids []string) {
	for _, path := range pathset.Matching(machineRoot, "proc/driver/nvidia/gpus/*/information") {
		text, _ := os.ReadFile(path)
		m := cardInformation.FindStringSubmatch(string(text))
		if m == nil {
			return nil, nil // the cards after it would get wrong numbers
		}
		for _, device := range pathset.Matching(machineRoot, "dev/nvidia"+m[2]) {
			devices, uuids = append(devices, device), append(uuids, m[1])
		}
	}
	return devices, uuids
}

// UVMRemedy says how a machine gets /dev/nvidia-uvm. CUDA would run this setuid program itself, but not in a sandbox.
const UVMRemedy = "run nvidia-modprobe -u -c 0 after each boot"

// LacksUVM reports whether the command has NVIDIA's driver, but not the device without which CUDA cannot start.
func (p *Policy) LacksUVM() bool {
	has := func(name string) bool { return slices.Contains(p.GPUs, filepath.Join(machineRoot, "dev", name)) }
	return has("nvidiactl") && !has("nvidia-uvm")
}

// gpuHint returns a line for a command that has failed where CUDA cannot start, or "".
func (p *Policy) gpuHint() string {
	if !p.LacksUVM() {
		return ""
	}
	return "hint: CUDA cannot start on this node, because /dev/nvidia-uvm is missing; its owner can " + UVMRemedy + "\n"
}
