package sandbox

import (
	"path/filepath"
	"slices"
)

// gpuDevices match the device files for computing with NVIDIA, AMD and Intel GPUs, and those of WSL.
// They omit the devices that control a display.
var gpuDevices = []string{
	"/dev/nvidia[0-9]*", "/dev/nvidiactl", "/dev/nvidia-uvm", "/dev/nvidia-uvm-tools", "/dev/nvidia-caps/*",
	"/dev/kfd", "/dev/dri/renderD*", "/dev/dxg",
}

// AllowGPUs opens all of the machine's GPUs. A driver numbers only the devices that it can open, so
// closing some would change which ones CUDA_VISIBLE_DEVICES selects.
func (p *Policy) AllowGPUs() {
	for _, pattern := range gpuDevices {
		paths, _ := filepath.Glob(pattern) // the patterns are valid
		p.GPUs = slices.Concat(p.GPUs, paths)
	}
}
