// Package gpu finds a machine's GPUs, and restricts a process to some of them. It uses nvidia-smi,
// sysfs and environment variables, so it needs neither cgo nor a driver's library.
//
// All functions, but not the methods of Claims, are safe for concurrent use.
package gpu

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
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

// device is a card or a MIG partition.
type device struct {
	protocol.GPU
	card string // the index of the card
	uuid string // and its UUID
}

// Detect returns the GPUs that this process may give to tasks. They are those that nvidia-smi
// lists, restricted by CUDA_VISIBLE_DEVICES. A card that has MIG partitions counts as those. Without
// nvidia-smi, the GPUs are those that this variable, or one for AMD devices, names. If none is set and ROCm is
// installed, they are AMD's cards.
//
// An error describes devices that were left out, and the others are returned with it. A machine without
// GPUs is not an error.
func Detect(ctx context.Context, lookupEnv func(string) (string, bool)) ([]protocol.GPU, error) {
	return (*Claims)(nil).Detect(ctx, lookupEnv)
}

func detect(ctx context.Context, lookupEnv func(string) (string, bool)) ([]device, error) {
	visible, restricted := lookupEnv(cudaVariable)
	if restricted && len(parseVisible(visible)) == 0 {
		return nil, nil
	}
	// If one card has failed, nvidia-smi lists the others and exits with an error.
	text, err := query(ctx, "--query-gpu=index,uuid,name,memory.total", "--format=csv,noheader,nounits")
	if errors.Is(err, exec.ErrNotFound) {
		if len(Inherited(lookupEnv)) == 0 && ROCmInfo() != "" {
			cards, err := amdCards("/")
			return asDevices(cards), err
		}
		return asDevices(fromVariables(lookupEnv)), nil
	}
	devices, badLine := parseDevices(text)
	err = cmp.Or(badLine, err)
	if len(devices) == 0 {
		return nil, err
	}
	list, listErr := query(ctx, "-L")
	devices, err = withPartitions(devices, list), cmp.Or(err, listErr)
	if restricted {
		var unknown error
		devices, unknown = selectVisible(devices, parseVisible(visible))
		err = errors.Join(err, unknown)
	}
	return devices, err
}

func asDevices(gpus []protocol.GPU) (devices []device) {
	for _, g := range gpus {
		devices = append(devices, device{GPU: g})
	}
	return devices
}

// query returns the standard output of nvidia-smi, where it also prints its errors.
func query(ctx context.Context, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "nvidia-smi", args...)
	cmd.WaitDelay = time.Second
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("running nvidia-smi %s: %w", args[0], err)
	}
	return string(out), err
}

// parseDevices parses lines such as "0, GPU-5c1e, NVIDIA A10, 23028". The memory is in MiB, and is
// "[N/A]" for a device that shares the system's. The error names the first line that it skips.
func parseDevices(text string) (devices []device, skipped error) {
	for line := range strings.Lines(strings.TrimSpace(text)) {
		fields := strings.Split(strings.TrimSpace(line), ",")
		index, err := strconv.ParseUint(strings.TrimSpace(fields[0]), 10, 16)
		if err != nil || len(fields) < 4 || strings.HasPrefix(strings.TrimSpace(fields[1]), "[") { // as in [Unknown Error]
			skipped = cmp.Or(skipped, fmt.Errorf("nvidia-smi printed an unexpected line: %.200q", strings.TrimSpace(line)))
			continue
		}
		last := len(fields) - 1
		d := device{card: strconv.FormatUint(index, 10), uuid: strings.TrimSpace(fields[1])}
		d.ID = d.card
		d.Name = protocol.Cut(strings.ToValidUTF8(strings.TrimSpace(strings.Join(fields[2:last], ",")), "?"), protocol.MaxName)
		if mebibytes, err := strconv.ParseUint(strings.TrimSpace(fields[last]), 10, 24); err == nil {
			d.Memory = int64(mebibytes) << 20
		}
		devices = append(devices, d)
	}
	return devices, skipped
}

// The output of nvidia-smi -L has a line such as "GPU 0: NVIDIA A100 (UUID: GPU-5c1e)" for each card, followed
// by one such as "  MIG 3g.20gb Device 0: (UUID: MIG-7078)" for each of its partitions.
var (
	cardLine      = regexp.MustCompile(`^GPU (\d+):`)
	partitionLine = regexp.MustCompile(`^\s+MIG ((?:\d+c\.)?\d+g\.(\d{1,4})gb\S{0,20})\s+Device\s+\d+: \(UUID: (MIG-[\w/-]{1,100})\)`)
)

// withPartitions replaces each card that has partitions by those. Their memory is what the name of their
// profile says, in decimal units, which is a little less than they have.
func withPartitions(cards []device, list string) (out []device) {
	for _, card := range cards {
		before, current := len(out), ""
		for line := range strings.Lines(list) {
			if m := cardLine.FindStringSubmatch(line); m != nil {
				current = m[1]
			} else if m := partitionLine.FindStringSubmatch(line); m != nil && current == card.card {
				gigabytes, _ := strconv.ParseInt(m[2], 10, 64) // the pattern admits only numbers
				part := card
				part.GPU = protocol.GPU{ID: m[3], Name: protocol.Cut(card.Name+" MIG "+m[1], protocol.MaxName), Memory: gigabytes * 1e9}
				out = append(out, part)
			}
		}
		if len(out) == before {
			out = append(out, card)
		}
	}
	return out
}

// parseVisible returns the distinct IDs in the value of a *_VISIBLE_DEVICES variable. As in CUDA,
// an invalid entry such as -1 ends the list.
func parseVisible(value string) []string {
	var ids []string
	for id := range strings.SplitSeq(strings.ToValidUTF8(value, "?"), ",") {
		id = strings.TrimSpace(id)
		if !isDeviceID(id) || len(ids) == protocol.MaxGPUs {
			break
		}
		if !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// isDeviceID reports whether id has the form of an index or of a UUID.
func isDeviceID(id string) bool {
	if len(id) > protocol.MaxName {
		return false
	}
	_, err := strconv.ParseUint(id, 10, 16)
	return err == nil || strings.HasPrefix(id, "GPU-") || strings.HasPrefix(id, "MIG-")
}

// selectVisible returns the devices that ids name by index or by a prefix of their UUID. As in CUDA, an
// unknown one ends the list, which the error reports.
func selectVisible(devices []device, ids []string) (selected []device, err error) {
	for _, id := range ids {
		named := slices.DeleteFunc(slices.Clone(devices), func(d device) bool {
			isCard := d.card == id || strings.HasPrefix(d.uuid, id)
			isPartition := strings.HasPrefix(id, "MIG-") && strings.HasPrefix(d.ID, id)
			return !isCard && !isPartition
		})
		if len(named) == 0 && strings.HasPrefix(id, "MIG-") { // drivers accept two forms of a name, and list one
			named = []device{{ID: id}}
		} else if len(named) == 0 {
			return selected, fmt.Errorf("%s names the device %s, which nvidia-smi does not list", cudaVariable, id)
		}
		selected = append(selected, slices.DeleteFunc(named, func(d device) bool { return slices.Contains(selected, d) })...)
	}
	return selected, nil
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
// returns nil if gpus is empty; see Inherited.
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

// Inherited returns the variables with which the owner has restricted this process, as NAME=VALUE. A task
// that requests no GPU gets them, so that it sees no more devices than its node.
func Inherited(lookupEnv func(string) (string, bool)) (env []string) {
	for _, name := range append(slices.Clone(amdVariables), cudaVariable) {
		if value, set := lookupEnv(name); set && name == cudaVariable {
			env = append(env, Env([]protocol.GPU{{ID: value}})...)
		} else if set {
			env = append(env, name+"="+value)
		}
	}
	return env
}
