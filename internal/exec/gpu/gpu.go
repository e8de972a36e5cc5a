// Package gpu finds a machine's GPUs, and restricts a process to some of them. It uses nvidia-smi
// and environment variables, so it needs neither cgo nor a driver's library.
//
// All functions are safe for concurrent use.
package gpu

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

const (
	cudaVariable = "CUDA_VISIBLE_DEVICES"
	// queryTimeout bounds nvidia-smi, which takes seconds if it has to load the driver.
	queryTimeout = 20 * time.Second
)

// amdVariables select AMD devices. HIP applies the second to those that the first leaves visible.
var amdVariables = []string{"ROCR_VISIBLE_DEVICES", "HIP_VISIBLE_DEVICES"}

// device is one line of nvidia-smi's output.
type device struct {
	protocol.GPU
	uuid string
}

// Detect returns the GPUs that this process may give to tasks. They are those that nvidia-smi
// lists, restricted by CUDA_VISIBLE_DEVICES. Without nvidia-smi, they are those that this variable,
// or one for AMD devices, names. A machine without GPUs is not an error.
func Detect(ctx context.Context, lookupEnv func(string) (string, bool)) ([]protocol.GPU, error) {
	visible, restricted := lookupEnv(cudaVariable)
	if restricted && len(parseVisible(visible)) == 0 {
		return nil, nil
	}
	devices, err := query(ctx)
	switch {
	case errors.Is(err, exec.ErrNotFound):
		return fromVariables(lookupEnv), nil
	case err != nil:
		return nil, err
	case restricted:
		return selectVisible(devices, parseVisible(visible))
	}
	var gpus []protocol.GPU
	for _, d := range devices[:min(len(devices), protocol.MaxGPUs)] {
		gpus = append(gpus, d.GPU)
	}
	return gpus, nil
}

func query(ctx context.Context) ([]device, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "nvidia-smi", "--query-gpu=index,uuid,name,memory.total", "--format=csv,noheader,nounits")
	cmd.WaitDelay = time.Second
	out, err := cmd.Output()
	if err != nil {
		reason, _, _ := strings.Cut(strings.TrimSpace(string(out)), "\n") // it prints errors on standard output
		return nil, fmt.Errorf("running nvidia-smi: %w: %.200q", err, reason)
	}
	return parseDevices(string(out))
}

// parseDevices parses lines such as "0, GPU-5c1e, NVIDIA A10, 23028". The memory is in MiB, and is
// "[N/A]" for a device that shares the system's.
func parseDevices(text string) ([]device, error) {
	var devices []device
	for line := range strings.Lines(strings.TrimSpace(text)) {
		fields := strings.Split(strings.TrimSpace(line), ",")
		index, err := strconv.ParseUint(strings.TrimSpace(fields[0]), 10, 16)
		if err != nil || len(fields) < 4 {
			return nil, fmt.Errorf("nvidia-smi printed an unexpected line: %.200q", strings.TrimSpace(line))
		}
		last := len(fields) - 1
		d := device{uuid: strings.TrimSpace(fields[1])}
		d.ID = strconv.FormatUint(index, 10)
		d.Name = protocol.Cut(strings.ToValidUTF8(strings.TrimSpace(strings.Join(fields[2:last], ",")), "?"), protocol.MaxName)
		if mebibytes, err := strconv.ParseUint(strings.TrimSpace(fields[last]), 10, 24); err == nil {
			d.Memory = int64(mebibytes) << 20
		}
		devices = append(devices, d)
	}
	return devices, nil
}

// parseVisible returns the distinct IDs in the value of a *_VISIBLE_DEVICES variable. As in CUDA,
// an invalid entry such as -1 ends the list.
func parseVisible(value string) []string {
	var ids []string
	for id := range strings.SplitSeq(strings.ToValidUTF8(value, "?"), ",") {
		id = strings.TrimSpace(id)
		_, err := strconv.ParseUint(id, 10, 16)
		if err != nil && !strings.HasPrefix(id, "GPU-") && !strings.HasPrefix(id, "MIG-") || len(id) > protocol.MaxName || len(ids) == protocol.MaxGPUs {
			break
		}
		if !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// selectVisible returns the devices that ids name by index or by a prefix of their UUID.
func selectVisible(devices []device, ids []string) ([]protocol.GPU, error) {
	var gpus []protocol.GPU
	for _, id := range ids {
		at := slices.IndexFunc(devices, func(d device) bool { return d.ID == id || strings.HasPrefix(d.uuid, id) })
		switch {
		case strings.HasPrefix(id, "MIG-"): // the query does not list the partitions of a device
			gpus = append(gpus, protocol.GPU{ID: id})
		case at < 0:
			return nil, fmt.Errorf("%s names the device %s, which nvidia-smi does not list", cudaVariable, id)
		case !slices.Contains(gpus, devices[at].GPU):
			gpus = append(gpus, devices[at].GPU)
		}
	}
	return gpus, nil
}

// fromVariables returns the devices that the first variable that is set names. Their memory is
// unknown.
func fromVariables(lookupEnv func(string) (string, bool)) []protocol.GPU {
	for _, name := range append(slices.Clone(amdVariables), cudaVariable) {
		value, set := lookupEnv(name)
		if !set {
			continue
		}
		var gpus []protocol.GPU
		for _, id := range parseVisible(value) {
			gpus = append(gpus, protocol.GPU{ID: id, Variable: name})
		}
		return gpus
	}
	return nil
}

// IDs returns the IDs of devices, or nil if there are none.
func IDs(gpus []protocol.GPU) []string {
	var ids []string
	for _, g := range gpus {
		ids = append(ids, g.ID)
	}
	return ids
}

// Env returns the variables, as NAME=VALUE, that restrict a process to devices of one node. It
// returns nil if there are none, so that a task that requests no GPU sees what it always has.
func Env(gpus []protocol.GPU) []string {
	if len(gpus) == 0 {
		return nil
	}
	ids := strings.Join(IDs(gpus), ",")
	if name := gpus[0].Variable; name != "" {
		return []string{name + "=" + ids}
	}
	// CUDA numbers the fastest device first by default, whereas nvidia-smi uses the bus order.
	return []string{cudaVariable + "=" + ids, "CUDA_DEVICE_ORDER=PCI_BUS_ID"}
}
